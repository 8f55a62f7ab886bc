package reconcile

import (
	"context"
	"errors"
	"sync"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/fsm"
)

// change is a new state, and the events that led to it.
type change struct {
	view   *fsm.View
	events []*fsm.Event
	lost   bool // events are missing, or an older state was restored
}

// dispatcher runs the filters of all waiting loops of a node in one goroutine, and wakes only the loops that a change concerns. If each
// loop watched the state itself, every write would wake dozens of goroutines just when a block is on its way to the kernel.
//
// The goroutine runs while any loop is waiting. The zero value is ready for use.
type dispatcher struct {
	mu      sync.Mutex
	waiters map[*waiter]struct{}
	changes *fsm.Watcher // of the changes that the waiters have not seen yet
	stop    context.CancelFunc
}

// waiter is a loop that waits for a change.
type waiter struct {
	filter  func(change) bool
	matched chan struct{} // closed when filter has returned true
	done    bool          // whether matched is closed
}

// subscribe returns a channel that is closed as soon as filter returns true for a change. The changes that missed has not delivered yet
// count, too. The caller must call cancel; once that has returned, filter is not running and will not be called again.
func (d *dispatcher) subscribe(
	ctx context.Context, n *feature.Node, missed *fsm.Watcher, filter func(change) bool,
) (matched <-chan struct{}, cancel func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.waiters) == 0 {
		d.start(ctx, n)
	}
	d.dispatch(ctx) // otherwise the new waiter could get changes that its last round has already covered
	w := &waiter{filter: filter, matched: make(chan struct{})}
	if c, ok := poll(ctx, missed); ok {
		w.offer(c)
	}
	d.waiters[w] = struct{}{}
	return w.matched, func() { d.remove(w) }
}

func (d *dispatcher) remove(w *waiter) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.waiters, w)
	if len(d.waiters) == 0 {
		d.stop()
	}
}

// start starts the goroutine. The caller holds mu.
func (d *dispatcher) start(ctx context.Context, n *feature.Node) {
	// The goroutine blocks on a watcher without holding the lock, so it needs one of its own. It may outlive the loop that starts it.
	wakeUps := watchFromNow(ctx, n)
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	d.waiters, d.changes, d.stop = map[*waiter]struct{}{}, watchFromNow(ctx, n), stop
	go func() {
		for {
			if _, _, _ = wakeUps.Next(ctx); ctx.Err() != nil {
				return
			}
			d.mu.Lock()
			d.dispatch(ctx)
			d.mu.Unlock()
		}
	}()
}

// dispatch offers the pending change, if there is one, to all waiters. The caller holds mu.
func (d *dispatcher) dispatch(ctx context.Context) {
	if c, ok := poll(ctx, d.changes); ok {
		for w := range d.waiters {
			w.offer(c)
		}
	}
}

func (w *waiter) offer(c change) {
	if !w.done && w.filter(c) {
		w.done = true
		close(w.matched)
	}
}

// watchFromNow returns a watcher of all later changes.
func watchFromNow(ctx context.Context, n *feature.Node) *fsm.Watcher {
	// A watcher notices the restore of an older state only after it has delivered a view. So let it deliver the current one.
	changes := n.Watch(max(n.View().Index(), 1) - 1)
	poll(ctx, changes)
	return changes
}

// poll returns the watcher's next change without waiting. ok is false if there is none.
func poll(ctx context.Context, w *fsm.Watcher) (c change, ok bool) {
	nonBlocking, cancel := context.WithCancel(ctx)
	cancel()
	view, events, err := w.Next(nonBlocking)
	return change{view: view, events: events, lost: errors.Is(err, fsm.ErrCompacted)}, view != nil
}
