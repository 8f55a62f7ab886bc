package reconcile

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/supervise"
)

// subscribe discards the pending triggers, which the coming round covers. It returns a watcher of all later changes, or nil if the loop
// needs none.
func (l Loop) subscribe(ctx context.Context) *fsm.Watcher {
	select {
	case <-l.Wake:
	default:
	}
	if !l.followsEvents() && l.While == nil {
		return nil
	}
	return watchFromNow(ctx, l.Node)
}

// wait returns when a trigger fires, when ctx ends, or after limit unless that is Idle. suspended means that While has returned false.
func (l Loop) wait(ctx context.Context, r registration, changes *fsm.Watcher, limit time.Duration, suspended bool) {
	if limit != Idle {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	if !l.followsEvents() && !suspended {
		l.await(ctx, nil)
		return
	}
	// A loop that waits only for l.While to become true calls it at most once per l.Pause, however many writes there are.
	throttled := l.Pause > 0 && !l.followsEvents()
	where := "a filter of the loop " + strconv.Quote(r.name)
	for ctx.Err() == nil {
		var due bool
		matched, cancel := r.monitor.dispatcher.subscribe(ctx, l.Node, changes, func(c change) bool {
			_, done := supervise.Watch(ctx, where, 0)
			defer done()
			// Any of the lost events may have been a trigger.
			due = c.lost || slices.ContainsFunc(c.events, l.triggeredBy) || suspended && l.While(c.view)
			return due || throttled
		})
		changed := l.await(ctx, matched)
		cancel()
		if !changed || due || !l.pause(ctx) {
			return
		}
	}
}

// await returns true when the channel done is closed. It returns false if a value arrives on l.Wake, or ctx ends, before that.
func (l Loop) await(ctx context.Context, done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	case <-l.Wake:
	case <-ctx.Done():
	}
	return false
}

// pause sleeps for l.Pause. If a value arrives on l.Wake meanwhile, it returns false at once.
func (l Loop) pause(ctx context.Context) bool {
	paused, cancel := context.WithTimeout(ctx, l.Pause)
	defer cancel()
	return l.await(ctx, paused.Done())
}

func (l Loop) followsEvents() bool { return len(l.Kinds) > 0 || l.Events != nil }

func (l Loop) triggeredBy(e *fsm.Event) bool {
	return e.Object != nil && slices.Contains(l.Kinds, e.Object.Kind) || l.Events != nil && l.Events(e)
}
