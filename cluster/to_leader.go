package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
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

// toLeader sends a request to the leader, and tries again while there is none, until ctx ends. If this node leads, own answers the request.
func toLeader[Q, R proto.Message](ctx context.Context, c *Cluster, verb peer.Verb[Q, R], req Q,
	own func(ctx context.Context, id string, req Q) (R, error)) (R, error) {
	pause := leaderBackoff()
	for {
		var none R
		err := errNoLeader
		if id := c.leaderHint(); id != "" {
			var resp R
			if id == c.id {
				resp, err = own(ctx, id, req)
			} else {
				resp, err = callLeader(ctx, c, verb, id, req)
			}
			if err == nil {
				return resp, nil
			}
			if !errors.Is(err, fsm.ErrUnavailable) && !errors.Is(err, peer.ErrNotSent) {
				return none, err
			}
		}
		select {
		case <-time.After(pause.Next()):
		case <-ctx.Done():
			return none, fmt.Errorf("%w: %w", ctx.Err(), err)
		case <-c.stopping.Done():
			return none, fmt.Errorf("%w: this node stops: %w", fsm.ErrUnavailable, err)
		}
	}
}

// callLeader sends a request to another node, and waits only as long as that node leads. After that, a request that can safely be repeated
// gets fsm.ErrUnavailable. A rotation may have begun, and gets fsm.ErrUnknown.
func callLeader[Q, R proto.Message](ctx context.Context, c *Cluster, verb peer.Verb[Q, R], leader string, req Q) (R, error) {
	ctx, cancel := c.untilDeposed(ctx, leader)
	defer cancel()
	resp, err := verb.Call(ctx, c.rpc, leader, req)
	if err != nil && errors.Is(context.Cause(ctx), errDeposed) {
		_, rotates := any(req).(*peerpb.RotateRequest)
		err = ended(rotates && !errors.Is(err, peer.ErrNotSent), errDeposed)
	}
	return resp, err
}
