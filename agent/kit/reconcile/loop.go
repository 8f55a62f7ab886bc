// Package reconcile runs the loops of features. A feature supplies triggers and one function; the runner decides when to call it, retries
// and logs its failures, and reports them in the metrics and the node's status. See DESIGN.md.
package reconcile

import (
	"context"
	"strconv"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/supervise"
)

// Loop describes a background task of a feature, and when to run it. The fields Node and Reconcile are required.
//
// The callbacks Reconcile, Events and While of one Loop never run at the same time, so they can share variables without a lock. Events and
// While must return quickly: one goroutine calls them for all loops of the feature, so a slow one would delay them all.
type Loop struct {
	Node *feature.Node

	// Reconcile is one round: it reads the current state and does what is due. It returns the time after which it must run again even
	// without a trigger, or Idle, or Again. That time also counts if there is an error.
	Reconcile func(ctx context.Context) (next time.Duration, err error)

	Kinds  []string              // trigger: an object of one of these kinds is written or deleted
	Events func(*fsm.Event) bool // trigger: any other change of the state for which it returns true
	Wake   <-chan struct{}       // trigger: a value arrives; see loop.Wake
	Every  time.Duration         // trigger: a period, counted from the start of Run so that nodes do not tick together
	// While limits Every to the time in which the feature is in use, plus one round for cleaning up. Once it has returned false, it is
	// called at each change of the state, so it must be cheap. A round starts as soon as it returns true.
	While func(*fsm.View) bool

	Delay      time.Duration // the time before the first round
	Pause      time.Duration // the least time between the end of a round and the start of the next
	Retry      time.Duration // the first delay of the backoff; a second if 0
	Deadline   time.Duration // how long a round may go without a finished Propose or Ask before it counts as stuck; 30 s if 0
	OwnProblem bool          // the feature reports this loop's failures under a problem code of its own
}

// Special results of Loop.Reconcile.
const (
	Idle  time.Duration = 0  // nothing is due before the next trigger
	Again time.Duration = -1 // more is due now
)

// Until returns the result of Loop.Reconcile for work that is due at a time. It is Idle for the zero time.
func Until(due, now time.Time) time.Duration {
	if due.IsZero() {
		return Idle
	}
	return max(due.Sub(now), time.Millisecond)
}

// HasObjects returns a function for Loop.While that reports whether the state has an object of one of the kinds.
func HasObjects(kinds ...string) func(*fsm.View) bool {
	return func(view *fsm.View) bool {
		for _, kind := range kinds {
			for range view.Objects(kind) {
				return true
			}
		}
		return false
	}
}

// Run calls Reconcile after Delay, and then after each trigger, until ctx ends. Triggers that fire during a round cause one more round.
// Run always returns nil; its signature is that of feature.Loop.Run.
func (l Loop) Run(ctx context.Context) error {
	results := newTracker(ctx, &l)
	defer results.clear()
	// If a round hangs, results.clear is never called.
	defer context.AfterFunc(ctx, func() { results.monitor.failing.Delete(results.registration) })()
	where := "the loop " + strconv.Quote(results.name)
	origin := time.Now().Truncate(loop.BaseTick)
	if l.Delay > 0 {
		loop.Sleep(ctx, l.Delay)
	}
	for ctx.Err() == nil {
		changes := l.subscribe(ctx)
		next, suspended, err := l.round(ctx, where)
		if ctx.Err() != nil {
			break // the agent stops or has lost the leadership, which is no failure of the loop
		}
		next = sooner(next, results.record(err))
		if l.Every > 0 && !suspended {
			elapsed := (time.Since(origin)%l.Every + l.Every) % l.Every // the clock may have been set back
			next = sooner(next, l.Every-elapsed)
		}
		earliest := time.Now().Add(l.Pause)
		l.wait(ctx, results.registration, changes, next, suspended)
		if rest := time.Until(earliest); rest > 0 {
			loop.Sleep(ctx, rest)
		}
	}
	return nil
}

// round calls Reconcile once. suspended means that While has returned false both before and after it.
func (l Loop) round(ctx context.Context, where string) (next time.Duration, suspended bool, err error) {
	ctx, done := supervise.Watch(ctx, where, l.Deadline)
	defer done()
	wasInUse := l.inUse()
	next, err = l.Reconcile(ctx)
	return next, !wasInUse && !l.inUse(), err
}

func (l Loop) inUse() bool { return l.While == nil || l.While(l.Node.View()) }

// sooner returns the shorter of two delays, of which Idle is the longest.
func sooner(a, b time.Duration) time.Duration {
	if a == Idle || b != Idle && b < a {
		return b
	}
	return a
}
