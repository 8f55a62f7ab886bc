package notify

import (
	"context"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/series"
)

const (
	// Traffic is added up by quarters of an hour, because midnight is the beginning of one in every time zone.
	quarter  = usage.Quarter
	quarters = 25 * 4 // the longest day has 25 hours, when summer time ends
)

// Load has the figures of a node for messages about the state of the fleet.
type Load struct {
	Average float64 // load average of the last minute
	Cores   int
	Running time.Duration // since the agent started
	End     time.Time     // of the last quarter
	Traffic []Bytes       // of the VMs, by quarters of an hour, the oldest first
}

// nodeLoad is the answer to askLoad.
type nodeLoad struct {
	Load
	Ledger bool // Traffic is from the ledger of public traffic; End is zero if the ledger could not be read
}

// Bytes is traffic to and from VMs.
type Bytes struct{ In, Out uint64 }

// askLoad asks a node for its load.
const askLoad fsm.Question[struct{}, nodeLoad] = "notify_load"

// traffic adds up the traffic of this node's VMs.
type traffic struct {
	node    feature.Node
	started time.Time // when the agent started

	mu  sync.Mutex
	sum series.Ring[Bytes]
}

// take adds the traffic of a minute, as docs/guides/database.md describes it.
func (t *traffic) take(s *feature.Samples) {
	if s.Kind != "traffic" {
		return
	}
	in, out := slices.Index(s.Figures, "bytes_in"), slices.Index(s.Figures, "bytes_out")
	t.mu.Lock()
	defer t.mu.Unlock()
	end := s.Begin.Truncate(quarter).Add(quarter)
	sum := t.sum.At(end)
	for _, row := range s.Rows {
		sum.In += uint64(row.Values[in])
		sum.Out += uint64(row.Values[out])
	}
	t.sum.Add(end, sum)
}

// Answer answers askLoad.
func (t *traffic) Answer(ctx context.Context, _ struct{}) *nodeLoad {
	out := nodeLoad{Load: Load{Cores: runtime.NumCPU(), Running: time.Since(t.started)}, Ledger: usage.Wanted(t.node.View())}
	if out.Ledger {
		out.End, out.Traffic = t.readLedger(ctx)
	} else {
		t.mu.Lock()
		out.End, out.Traffic = t.sum.End, append([]Bytes{}, t.sum.Items...)
		t.mu.Unlock()
	}
	if text, err := os.ReadFile("/proc/loadavg"); err == nil {
		first, _, _ := strings.Cut(string(text), " ")
		out.Average, _ = strconv.ParseFloat(first, 64)
	}
	return &out
}

// readLedger returns this node's public traffic by quarters of an hour, and the end of the last quarter.
func (t *traffic) readLedger(ctx context.Context) (end time.Time, sums []Bytes) {
	from := t.node.Now().Truncate(quarter).Add(-quarters * quarter)
	report, err := t.node.Ask(ctx, t.node.ID, usage.AskQuarters.Ask(from))
	answer := usage.AskQuarters.Answer(&report)
	if err != nil || answer == nil {
		return time.Time{}, nil // reported as missing: the samples are no substitute, because they include private traffic and attacks
	}
	for _, b := range *answer {
		sums = append(sums, Bytes(b))
	}
	return from.Add(time.Duration(len(sums)) * quarter), sums
}

// covers reports whether the load has the traffic since a time. The ledger survives a restart of the agent; the sums of samples do not.
func (l *nodeLoad) covers(since, now time.Time) bool {
	if l.Ledger {
		return !l.End.IsZero()
	}
	return !now.Add(-l.Running).After(since)
}

// since returns the traffic after a time.
func (l *Load) since(begin time.Time) (sum Bytes) {
	for i, b := range l.Traffic {
		if end := l.End.Add(-time.Duration(len(l.Traffic)-1-i) * quarter); end.After(begin) {
			sum.In += b.In
			sum.Out += b.Out
		}
	}
	return sum
}
