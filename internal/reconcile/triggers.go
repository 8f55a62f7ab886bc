package reconcile

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/loop"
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
	// A watcher notices the restore of an older state only after it has delivered a view. So let it deliver the current one.
	changes := l.Node.Watch(max(l.Node.View().Index(), 1) - 1)
	nonBlocking, cancel := context.WithCancel(ctx)
	cancel()
	_, _, _ = changes.Next(nonBlocking)
	return changes
}

// wait returns when a trigger fires, when ctx ends, or after limit unless that is Idle. suspended means that While has returned false.
func (l Loop) wait(ctx context.Context, changes *fsm.Watcher, limit time.Duration, suspended bool) {
	if limit != Idle {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	if !l.followsEvents() && !suspended {
		l.awaitWake(ctx)
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	var waking sync.WaitGroup
	defer waking.Wait() // or the goroutine could swallow a value that is sent during the next round
	defer cancel()
	if l.Wake != nil {
		waking.Go(func() {
			l.awaitWake(ctx)
			cancel()
		})
	}
	for ctx.Err() == nil {
		view, events, err := changes.Next(ctx)
		if err != nil || slices.ContainsFunc(events, l.triggeredBy) || suspended && l.While(view) {
			return // also if events were lost, because any of them may have been a trigger
		}
		if l.Pause > 0 && !l.followsEvents() {
			loop.Sleep(ctx, l.Pause) // While need not see each of many writes
		}
	}
}

func (l Loop) awaitWake(ctx context.Context) {
	select {
	case <-l.Wake:
	case <-ctx.Done():
	}
}

func (l Loop) followsEvents() bool { return len(l.Kinds) > 0 || l.Events != nil }

func (l Loop) triggeredBy(e *fsm.Event) bool {
	return e.Object != nil && slices.Contains(l.Kinds, e.Object.Kind) || l.Events != nil && l.Events(e)
}
