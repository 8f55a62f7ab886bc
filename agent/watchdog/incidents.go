package watchdog

import (
	"context"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	incidentEvery = 10 * time.Second // between two reports of one kind; the next report counts what happens in between
	incidentRetry = 2 * time.Second  // after a report that failed
)

// Incidents reports to the fleet what happened to this node. A report is a log entry, so it becomes an event on every node and is in the
// audit. Reports wait while there is no leader. Incidents of one kind are reported at most every ten seconds.
type Incidents struct {
	log     *slog.Logger
	node    string
	propose func(context.Context, fsm.Command) (fsm.Result, error)
	wake    chan struct{}

	mu      sync.Mutex
	waiting map[Kind]fsm.Incident
	last    map[Kind]time.Time // of the last report
}

// Kind identifies incidents that are reported as one if they happen within ten seconds.
type Kind struct {
	Code   string
	Tables string // kernel tables that the incident is about, for example "blocks"; "" if it is not about rules
}

// NewIncidents returns an Incidents that is not running yet. node is the id of this node.
func NewIncidents(log *slog.Logger, node string, propose func(context.Context, fsm.Command) (fsm.Result, error)) *Incidents {
	return &Incidents{
		log: log, node: node, propose: propose, wake: make(chan struct{}, 1),
		waiting: map[Kind]fsm.Incident{}, last: map[Kind]time.Time{},
	}
}

// Tell reports an incident. lasted is how long it took, 0 if it is not over. It does not block.
func (i *Incidents) Tell(of Kind, severity fsm.Severity, text string, lasted time.Duration) {
	text = strings.Join(strings.FieldsFunc(text, unicode.IsControl), "; ") // joined errors have several lines
	if len(text) > fsm.MaxIncidentBytes {
		text = text[:fsm.MaxIncidentBytes]
	}
	text = strings.ToValidUTF8(text, "")
	i.mu.Lock()
	waiting := i.waiting[of]
	i.waiting[of] = fsm.Incident{
		Node: i.node, Code: of.Code, Severity: severity, Text: text, At: time.Now().Round(0).UTC(), Lasted: max(lasted, waiting.Lasted),
		Times: waiting.Times + 1,
	}
	i.mu.Unlock()
	loop.Wake(i.wake)
}

// Run sends reports until ctx ends.
func (i *Incidents) Run(ctx context.Context) error {
	retry := time.NewTimer(0)
	defer retry.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-i.wake:
		case <-retry.C:
		}
		if wait := i.report(ctx); wait > 0 {
			retry.Reset(wait)
		}
	}
}

// report sends the reports that are due, and returns the pause until the next one; 0 if there is none.
func (i *Incidents) report(ctx context.Context) (wait time.Duration) {
	later := func(d time.Duration) {
		if wait == 0 || d < wait {
			wait = d
		}
	}
	i.mu.Lock()
	waiting := maps.Clone(i.waiting)
	i.mu.Unlock()
	for of, incident := range waiting {
		i.mu.Lock()
		rest := time.Until(i.last[of].Add(incidentEvery))
		i.mu.Unlock()
		if rest > 0 {
			later(rest)
			continue
		}
		res, err := i.propose(ctx, fsm.Command{Actor: "node:" + i.node, Op: fsm.ReportIncident{Incident: incident}})
		switch {
		case ctx.Err() != nil:
			return 0
		case err != nil:
			i.log.Warn("an incident could not be reported to the fleet yet", "code", incident.Code, "err", err)
			later(incidentRetry)
			continue
		case res.Err != nil: // a retry would be refused too
			i.log.Error("the fleet refused the report of an incident", "code", incident.Code, "err", res.Err)
		}
		i.taken(of, incident)
	}
	return wait
}

// taken removes a reported incident. Repetitions since the report stay.
func (i *Incidents) taken(of Kind, incident fsm.Incident) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.last[of] = time.Now()
	left := i.waiting[of]
	if left.Times -= incident.Times; left.Times == 0 {
		delete(i.waiting, of)
		return
	}
	i.waiting[of] = left
	loop.Wake(i.wake) // the rest is reported after the pause
}
