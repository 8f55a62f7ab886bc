package reconcile

import (
	"context"
	"errors"
	"sync"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/supervise"
)

// change describes one or more writes to the replicated state: the state after them, and the events that they caused.
type change struct {
	view   *fsm.View
	events []*fsm.Event
	lost   bool // events are missing, or an older state was restored
}

// dispatcher watches the replicated state on behalf of all loops of a feature. Each waiting loop registers a filter. After a write, the
// dispatcher calls these filters and wakes only the loops whose filter returns true. If each loop watched the state itself, every write
// would wake all their goroutines, which would delay new blocks on their way to the kernel.
//
// The dispatcher starts its goroutine when the first loop subscribes, and stops it when the last one unsubscribes. It needs no constructor.
type dispatcher struct {
	mu      sync.Mutex
	waiters map[*waiter]struct{}
	changes *fsm.Watcher // delivers the changes that the waiters have not seen yet
	stop    context.CancelFunc
}

// waiter is a loop that waits for a change.
type waiter struct {
	filter  func(change) bool
	matched chan struct{} // closed when filter has returned true
	done    bool          // whether matched is closed
}

// subscribe returns a channel that is closed as soon as filter returns true for a change. The argument missed is a watcher that the loop
// created before its last round, so that filter also sees the writes made during that round. The caller must call cancel. After cancel has
// returned, filter is not running and will not be called again.
func (d *dispatcher) subscribe(
	ctx context.Context, n *feature.Node, missed *fsm.Watcher, filter func(change) bool,
) (matched <-chan struct{}, cancel func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.waiters) == 0 {
		d.start(ctx, n)
	}
	defer d.stopIfUnused() // if filter panics
	d.dispatch(ctx)        // otherwise the new waiter could get changes that its last round has already covered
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
	d.stopIfUnused()
}

func (d *dispatcher) stopIfUnused() {
	if len(d.waiters) == 0 {
		d.stop()
	}
}

// start launches the goroutine that calls dispatch after each write. The caller must hold d.mu.
func (d *dispatcher) start(ctx context.Context, n *feature.Node) {
	// d.changes may be used only with d.mu held, and the goroutine must not hold d.mu while it waits. So it waits on a second watcher.
	wakeUps := watchFromNow(ctx, n)
	// Other loops still need the goroutine after the calling loop has ended, so it must not stop when ctx is canceled.
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	d.waiters, d.changes, d.stop = map[*waiter]struct{}{}, watchFromNow(ctx, n), stop
	go func() {
		defer supervise.Recover(ctx)
		for {
			if _, _, _ = wakeUps.Next(ctx); ctx.Err() != nil {
				return
			}
			d.lockAndDispatch(ctx)
		}
	}()
}

func (d *dispatcher) lockAndDispatch(ctx context.Context) {
	d.mu.Lock()
	defer d.mu.Unlock() // also if a filter panics, so that the loops can end
	d.dispatch(ctx)
}

// dispatch calls the filter of every waiter if the state has changed since the last call. The caller must hold d.mu.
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

// poll is a non-blocking w.Next. It returns false if the state has not changed since w was last read.
func poll(ctx context.Context, w *fsm.Watcher) (c change, ok bool) {
	nonBlocking, cancel := context.WithCancel(ctx)
	cancel()
	view, events, err := w.Next(nonBlocking)
	return change{view: view, events: events, lost: errors.Is(err, fsm.ErrCompacted)}, view != nil
}
