package httpapi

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
	// denialPause is the time between two reports of denied requests.
	denialPause = 10 * time.Second
	// maxDenials limits the callers and routes that one report names.
	maxDenials = 100
)

// denial is a refused request: the caller, and the route. Equal ones share one line of the log.
type denial struct {
	actor, from   string
	method, route string
	code          wire.Code
}

// denials collects requests that were refused because of their caller, so that nobody can fill the log with them. It is safe for concurrent
// use.
type denials struct {
	mu     sync.Mutex
	counts map[denial]int
	others int           // denials that did not fit into counts
	some   chan struct{} // has a capacity of 1; a value says that there is something to log
}

func newDenials() *denials {
	return &denials{counts: map[denial]int{}, some: make(chan struct{}, 1)}
}

func (d *denials) note(of denial) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, known := d.counts[of]; known || len(d.counts) < maxDenials {
		d.counts[of]++
	} else {
		d.others++
	}
	loop.Wake(d.some)
}

// logDenials writes denied requests into the log until ctx ends.
func (s *Shared) logDenials(ctx context.Context) {
	for {
		select {
		case <-s.denials.some:
		case <-ctx.Done():
			return
		}
		loop.Sleep(ctx, denialPause) // at the end of ctx, what is left is logged at once
		s.denials.mu.Lock()
		counts, others := s.denials.counts, s.denials.others
		s.denials.counts, s.denials.others = map[denial]int{}, 0
		s.denials.mu.Unlock()
		all := slices.SortedFunc(maps.Keys(counts), func(a, b denial) int {
			return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a.actor, b.actor), cmp.Compare(a.from, b.from),
				cmp.Compare(a.route, b.route))
		})
		for _, of := range all {
			s.log.Warn("requests were refused", "actor", of.actor, "from", of.from, "method", of.method, "route", of.route, "code",
				of.code, "times", counts[of])
		}
		if others > 0 {
			s.log.Warn("more requests were refused, of other callers or for other routes", "times", others)
		}
	}
}
