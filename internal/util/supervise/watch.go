package supervise

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"
)

// Deadline is how long work may make no progress before it counts as stuck.
const Deadline = 30 * time.Second

// watch is running work that has a deadline.
type watch struct {
	where       string
	deadline    time.Duration
	refuseAfter time.Duration // see Scope.Admit
	stalled     atomic.Int64  // a Duration: the sum of the ticks since the last progress
}

func (w *watch) stalledFor(d time.Duration) bool { return time.Duration(w.stalled.Load()) >= d }

type watchKey struct{}

// Watch reports work as stuck unless done, or Progress with the returned context, is called within the deadline; 0 means Deadline. It does
// nothing if ctx belongs to no feature.
func Watch(ctx context.Context, where string, deadline time.Duration) (_ context.Context, done func()) {
	s := scopeOf(ctx)
	if s == nil {
		return ctx, func() {}
	}
	deadline = cmp.Or(deadline, Deadline)
	w := &watch{where: where, deadline: deadline, refuseAfter: deadline}
	return context.WithValue(ctx, watchKey{}, w), s.add(w)
}

// Progress restarts the deadline of the work to which ctx belongs.
func Progress(ctx context.Context) {
	if w, watched := ctx.Value(watchKey{}).(*watch); watched {
		w.stalled.Store(0)
	}
}

func (s *Scope) add(w *watch) (remove func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.watched[w] = struct{}{}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.watched, w)
	}
}

// Tick must be called once a second. It returns the names of the stuck work, sorted. Deadlines count ticks and not the clock's time, so
// nothing becomes stuck while the whole process is paused or starved.
func (s *Scope) Tick() (stuck []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for w := range s.watched {
		w.stalled.Add(int64(time.Second))
		if w.stalledFor(w.deadline) {
			stuck = append(stuck, w.where)
		}
	}
	slices.Sort(stuck)
	return slices.Compact(stuck)
}
