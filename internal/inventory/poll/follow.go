package poll

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// refollow is the pause before Options.Follow is called again after it has returned.
const refollow = 30 * time.Second

// follower turns the changes that a hypervisor reports into hints.
type follower struct {
	look   func(ctx context.Context, hint func()) error // Options.Follow
	hints  chan<- struct{}                              // of capacity 1
	log    *slog.Logger
	active atomic.Bool // the hypervisor reports changes
}

// start follows the hypervisor's changes until ctx ends or stop is called. stop waits until the goroutine has ended.
func (f *follower) start(ctx context.Context) (stop func()) {
	if f.look == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var group sync.WaitGroup
	group.Go(func() {
		for ctx.Err() == nil {
			err := f.look(ctx, func() {
				f.active.Store(true)
				f.hint()
			})
			if f.active.Swap(false) {
				f.hint() // changes since the last hint may not have been reported
			}
			f.log.DebugContext(ctx, "the hypervisor does not report its changes; it is asked at intervals", "error", err)
			select {
			case <-ctx.Done():
			case <-time.After(refollow):
			}
		}
	})
	return func() { cancel(); group.Wait() }
}

func (f *follower) hint() {
	select {
	case f.hints <- struct{}{}:
	default:
	}
}
