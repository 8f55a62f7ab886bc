package feature

import (
	"context"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
)

// Waiter returns a function that waits for the next change of the state of which concerns returns true. The function misses no change since
// the call of Waiter. It also returns if changes were lost, when ctx ends, and after limit, unless that is 0. It is not safe for concurrent
// use.
func (n *Node) Waiter(concerns func(*fsm.Event) bool) (wait func(ctx context.Context, limit time.Duration)) {
	changes := n.Watch(n.View().Index())
	return func(ctx context.Context, limit time.Duration) {
		if limit > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, limit)
			defer cancel()
		}
		for {
			if _, events, err := changes.Next(ctx); err != nil || slices.ContainsFunc(events, concerns) {
				return
			}
		}
	}
}
