package api

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	// DenialPause is the time between two reports of denied requests.
	DenialPause = 10 * time.Second
	// MaxDenials limits the callers and routes that one report names.
	MaxDenials = 100
)

// Denial is a refused request: the caller, and the route. Equal ones share one line of the log.
type Denial struct {
	Actor, From   string
	method, route string
	code          wire.Code
}

// denials collects requests that were refused because of their caller, so that nobody can fill the log with them. It is safe for concurrent
// use.
type denials struct {
	mu      sync.Mutex
	Counts  map[Denial]int
	others  int           // denials that did not fit into counts
	pending chan struct{} // has a capacity of 1; a value says that there is something to log
}

func newDenials() *denials {
	return &denials{Counts: map[Denial]int{}, pending: make(chan struct{}, 1)}
}

func (d *denials) Note(denial Denial) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, known := d.Counts[denial]; known || len(d.Counts) < MaxDenials {
		d.Counts[denial]++
	} else {
		d.others++
	}
	loop.Wake(d.pending)
}

// Log writes denied requests into the log until ctx ends.
func (d *denials) Log(ctx context.Context, log *slog.Logger) {
	for {
		select {
		case <-d.pending:
		case <-ctx.Done():
			return
		}
		loop.Sleep(ctx, DenialPause) // at the end of ctx, what is left is logged at once
		d.mu.Lock()
		counts, others := d.Counts, d.others
		d.Counts, d.others = map[Denial]int{}, 0
		d.mu.Unlock()
		all := slices.SortedFunc(maps.Keys(counts), func(a, b Denial) int {
			return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a.Actor, b.Actor), cmp.Compare(a.From, b.From),
				cmp.Compare(a.route, b.route))
		})
		for _, denial := range all {
			log.Warn("requests were refused", "actor", denial.Actor, "from", denial.From, "method", denial.method, "route", denial.route,
				"code", denial.code, "times", counts[denial])
		}
		if others > 0 {
			log.Warn("more requests were refused, of other callers or for other routes", "times", others)
		}
	}
}
