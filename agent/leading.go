package agent

import (
	"context"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

// catchUpPause is the interval at which a new leader checks whether its state is complete.
const catchUpPause = 100 * time.Millisecond

// whileLeading runs a loop whenever this node is the leader, until ctx ends. A loop that returns nil early is started again when this node
// becomes the leader the next time.
func whileLeading(ctx context.Context, leading func() (bool, <-chan struct{}), run func(context.Context) error) error {
	for ctx.Err() == nil {
		leads, changed := leading()
		roleCtx, end := context.WithCancel(ctx)
		go func() {
			defer end()
			select {
			case <-changed:
			case <-roleCtx.Done():
			}
		}()
		if leads {
			if err := run(roleCtx); err != nil && roleCtx.Err() == nil {
				end()
				return err
			}
		}
		<-roleCtx.Done()
	}
	return nil
}

// asLeader returns a function that runs a part whenever this node is the leader and its state is complete.
func (m *member) asLeader(run func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		return whileLeading(ctx, m.cluster.Leading, func(ctx context.Context) error {
			for !m.cluster.Status().CaughtUp { // a new leader may still have to apply log entries of its predecessor
				if !loop.Sleep(ctx, catchUpPause) {
					return nil
				}
			}
			return run(ctx)
		})
	}
}

// afterRaise returns a function that runs a part once the log has fsm.Floor. Until then, features can't record what they have done. A
// leader's loop would do it again in every round, and for example use up an app's weekly certificates.
func afterRaise(view func() *fsm.View, run func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for view().Writes() < fsm.Floor {
			if !loop.Sleep(ctx, catchUpPause) {
				return nil
			}
		}
		return run(ctx)
	}
}
