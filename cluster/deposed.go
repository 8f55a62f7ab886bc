package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/palisade/palisade/internal/loop"
)

var errDeposed = errors.New("another node is the leader now")

// untilDeposed returns the context for a call to a leader. It ends with the cause errDeposed if the call gets no answer and another node
// has become the leader. A leader that loses its power does not close its connections, and the transport notices that only after 8 s,
// long after the election.
//
// The call waits for at least Timing.Heartbeat, because a leader that hands over its leadership in an orderly way still answers.
func (c *Cluster) untilDeposed(ctx context.Context, leader string) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	watch := time.AfterFunc(c.timing.Heartbeat, func() {
		for loop.Sleep(ctx, retryMost) {
			if now := c.leader(); now != "" && now != leader {
				cancel(errDeposed)
			}
		}
	})
	return ctx, func() {
		watch.Stop()
		cancel(nil)
	}
}
