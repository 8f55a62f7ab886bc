package enforcing

import (
	"context"
	"slices"
	"sync"

	"github.com/palisade/palisade/internal/util/loop"
)

// pageSwitch opens and closes the page of redirects beside the enforcer's loop. Both change routing rules, which can wait many seconds for
// the kernel's lock on interfaces. Until the page is open, visitors get no answer, and the target is blocked all the same.
type pageSwitch struct {
	show func(ctx context.Context, wanted bool) // may be nil
	wake chan struct{}

	mu      sync.Mutex
	wanted  bool
	pending chan struct{} // closed once show has returned for wanted; nil if it has
}

func newPageSwitch(show func(context.Context, bool)) *pageSwitch {
	return &pageSwitch{show: show, wake: make(chan struct{}, 1)}
}

// set tells run whether the page is wanted. It returns at once.
func (s *pageSwitch) set(wanted bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.show == nil || !wanted && !s.wanted {
		return
	}
	if s.wanted != wanted && s.pending == nil {
		s.pending = make(chan struct{})
	}
	s.wanted = wanted
	loop.Wake(s.wake) // also if it is open already, because the page may have lost its port
}

// run calls show after each call of set that may need it, until ctx ends.
func (s *pageSwitch) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		}
		s.mu.Lock()
		wanted := s.wanted
		s.mu.Unlock()
		s.show(ctx, wanted)
		s.mu.Lock()
		if s.wanted == wanted && s.pending != nil {
			close(s.pending)
			s.pending = nil
		}
		s.mu.Unlock()
	}
}

// awaitPage waits until the page is open or closed as the kernel's rules require, if one of the blocks is a redirect, or until ctx ends.
func (e *Enforcer) awaitPage(ctx context.Context, blocks []string) {
	e.page.mu.Lock()
	pending := e.page.pending
	e.page.mu.Unlock()
	view := e.store.View()
	redirects := func(id string) bool {
		b, known := view.Block(id)
		return known && b.ShowsPage()
	}
	if pending != nil && slices.ContainsFunc(blocks, redirects) {
		select {
		case <-pending:
		case <-ctx.Done():
		}
	}
}
