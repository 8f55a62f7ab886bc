package api

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/loop"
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
	mu     sync.Mutex
	Counts map[Denial]int
	others int           // denials that did not fit into counts
	some   chan struct{} // has a capacity of 1; a value says that there is something to log
}

func newDenials() *denials {
	return &denials{Counts: map[Denial]int{}, some: make(chan struct{}, 1)}
}

func (d *denials) Note(of Denial) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, known := d.Counts[of]; known || len(d.Counts) < MaxDenials {
		d.Counts[of]++
	} else {
		d.others++
	}
	loop.Wake(d.some)
}

// LogDenials writes denied requests into the log until ctx ends.
func (s *Shared) LogDenials(ctx context.Context) {
	for {
		select {
		case <-s.Denials.some:
		case <-ctx.Done():
			return
		}
		loop.Sleep(ctx, DenialPause) // at the end of ctx, what is left is logged at once
		s.Denials.mu.Lock()
		counts, others := s.Denials.Counts, s.Denials.others
		s.Denials.Counts, s.Denials.others = map[Denial]int{}, 0
		s.Denials.mu.Unlock()
		all := slices.SortedFunc(maps.Keys(counts), func(a, b Denial) int {
			return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a.Actor, b.Actor), cmp.Compare(a.From, b.From),
				cmp.Compare(a.route, b.route))
		})
		for _, of := range all {
			s.Log.Warn("requests were refused", "actor", of.Actor, "from", of.From, "method", of.method, "route", of.route, "code",
				of.code, "times", counts[of])
		}
		if others > 0 {
			s.Log.Warn("more requests were refused, of other callers or for other routes", "times", others)
		}
	}
}
