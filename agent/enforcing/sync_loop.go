package enforcing

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

// syncLoop keeps tables in this node's kernel equal to the state. Blocks, lists and features each have one, so that a list
// that takes seconds to load delays no block.
type syncLoop struct {
	store    *fsm.Store
	caughtUp <-chan struct{} // closed once the state was as new as the leader's
	localCh  chan struct{}   // signals a change of enforce.Local
	interval time.Duration   // between two checks of the kernel
	counting time.Duration   // between two readings of counters
	alive    chan struct{}   // read by the loop, see Alive
	urgent   bool            // see fsm.Store.WatchUrgent
}

func newSyncLoop(store *fsm.Store, caughtUp <-chan struct{}) syncLoop {
	return syncLoop{store: store, caughtUp: caughtUp, localCh: make(chan struct{}, 1), interval: lookInterval, counting: time.Second,
		alive: make(chan struct{})}
}

// Alive returns nil as soon as the loop is ready for its next step. It returns an error when ctx ends.
func (l syncLoop) Alive(ctx context.Context) error {
	select {
	case l.alive <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// idleCheckInterval is how often a syncLoop without tables checks the kernel.
const idleCheckInterval = time.Second

// callbacks are the functions that a syncLoop calls, one at a time. It calls step after each of the others.
type callbacks struct {
	changed  func(b batch)                           // the state has changed
	local    func()                                  // enforce.Local has changed
	caughtUp func()                                  // the loop has caught up with the leader
	check    func(ctx context.Context) (tables bool) // looks for changes by other programs; false if there are no tables; may be nil
	count    func(ctx context.Context)               // reads counters; may be nil if check is nil
	step     func(ctx context.Context) error         // makes the kernel equal to the state
	failed   func(err error)                         // step returned an error and will be called again
}

// runLoop runs the loop until ctx ends. After an error of step it waits, longer each time, before it tries again.
func (l syncLoop) runLoop(ctx context.Context, t callbacks) {
	ctx, cancel := context.WithCancel(ctx)
	feed := make(chan batch)
	var wg sync.WaitGroup
	wg.Go(func() { l.follow(ctx, feed) })
	defer wg.Wait()
	defer cancel()

	retry := time.NewTimer(0)
	defer retry.Stop()
	<-retry.C
	check := time.NewTimer(l.interval)
	defer check.Stop()
	count := time.NewTimer(loop.UntilTick(l.counting))
	defer count.Stop()
	if t.check == nil {
		check.Stop()
		count.Stop()
	}
	wait := loop.Backoff{First: retryKernelMin, Longest: retryKernelMax}
	// The store's changes reach the loop one after the other, so the loop catches up with the leader later than the store does.
	storeCaughtUp, caughtUp, goal := l.caughtUp, false, uint64(math.MaxUint64)
	var seen *fsm.View
	for {
		select {
		case <-ctx.Done():
			return
		case b := <-feed:
			seen = b.view
			t.changed(b)
		case <-l.localCh:
			t.local()
		case <-storeCaughtUp:
			storeCaughtUp, goal = nil, l.store.View().Index()
		case <-check.C:
			if t.check(ctx) {
				check.Reset(loop.UntilTick(l.interval))
			} else {
				check.Reset(loop.UntilTick(max(l.interval, idleCheckInterval)))
			}
		case <-count.C:
			count.Reset(loop.UntilTick(l.counting))
			t.count(ctx)
		case <-retry.C:
		case <-l.alive:
			continue
		}
		if !caughtUp && seen != nil && seen.Index() >= goal {
			caughtUp = true
			t.caughtUp()
		}
		if err := t.step(ctx); err != nil {
			if ctx.Err() != nil {
				return
			}
			t.failed(err)
			retry.Reset(wait.Next())
			continue
		}
		wait.Reset()
	}
}

// follow sends the changes of the state to a channel until ctx ends. The first batch is the present state. While the receiver is busy,
// changes gather in the next batch.
func (l syncLoop) follow(ctx context.Context, feed chan<- batch) {
	view, watch := l.store.View(), l.store.Watch
	if l.urgent {
		watch = l.store.WatchUrgent
	}
	w := watch(view.Index())
	b := batch{view: view, reset: true}
	for {
		select {
		case feed <- b:
		case <-ctx.Done():
			return
		}
		v, events, err := w.Next(ctx)
		if err != nil && !errors.Is(err, fsm.ErrCompacted) {
			return
		}
		b = batch{view: v, events: events, reset: err != nil}
	}
}

// standing records the log index whose state is in the kernel, and wakes callers that wait for a later one.
type standing struct {
	mu       sync.Mutex
	enforced uint64        // log index whose state was read back from the kernel
	problem  string        // why the kernel is behind, "" if it is not
	advanced chan struct{} // closed and replaced after each progress
}

func newStanding() standing { return standing{advanced: make(chan struct{})} }

// reach records that the kernel has the state of a log index. The caller holds mu.
func (s *standing) reach(index uint64, gauge prometheus.Gauge) {
	if index <= s.enforced && s.enforced != 0 {
		return
	}
	s.enforced = index
	gauge.Set(float64(index))
	s.advance()
}

// advance wakes all callers of wait. The caller holds mu.
func (s *standing) advance() {
	close(s.advanced)
	s.advanced = make(chan struct{})
}

// behind records why the kernel is behind the state.
func (s *standing) behind(why string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.problem = why
}

// Standing returns the log index whose state is in the kernel, and why the kernel is behind the state, "" if it is not.
func (s *standing) Standing() (enforced uint64, problem string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.enforced, s.problem
}

// WaitEnforced blocks until the kernel has the state of the log index, or returns the context's error.
func (s *standing) WaitEnforced(ctx context.Context, index uint64) error {
	return s.wait(ctx, func() bool { return s.enforced >= index })
}

// wait blocks until done returns true, or returns the context's error. It calls done with mu held.
func (s *standing) wait(ctx context.Context, done func() bool) error {
	for {
		s.mu.Lock()
		done, advanced := done(), s.advanced
		s.mu.Unlock()
		if done {
			return nil
		}
		select {
		case <-advanced:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
