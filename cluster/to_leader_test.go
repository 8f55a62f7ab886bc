package cluster

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/fsm"
)

func TestNoCallWaitsForALeaderThatLostItsPower(t *testing.T) {
	propose := func(key string) func(context.Context, *Cluster) error {
		return func(ctx context.Context, c *Cluster) error {
			cmd := declare("vm", "x")
			cmd.Key = key
			_, err := c.Propose(ctx, cmd)
			return err
		}
	}
	read := func(ctx context.Context, c *Cluster) error {
		_, err := c.ReadIndex(ctx)
		return err
	}
	for name, c := range map[string]struct {
		call func(context.Context, *Cluster) error
		want error
	}{
		"a write with a key goes to the new leader": {propose("k"), nil},
		"a write without a key is not sent again":   {propose(""), fsm.ErrUnknown},
		"a read goes to the new leader":             {read, nil},
		"a request that can be repeated, too": {func(ctx context.Context, c *Cluster) error {
			_, err := toLeader(ctx, c, peer.ReadIndex, &peerpb.ReadIndexRequest{}, c.onReadIndex)
			return err
		}, nil},
		"a rotation is not begun twice": {func(ctx context.Context, c *Cluster) error { return c.RotateGossipKey(ctx, "test", "") }, fsm.ErrUnknown},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, net := memFleet(t, 3)
				defer f.stopVirtual()
				f.start().ready()
				n := f.follower()
				net.powerOff(f.leader())
				ended := make(chan error, 1)
				go func() { ended <- c.call(within(t, time.Minute), n.c) }()

				successor := f.leader()
				f.await("the follower to know the new leader", func() bool { return n.c.leader() == successor.id })
				select {
				case err := <-ended:
					if !errors.Is(err, c.want) || errors.Is(err, context.Canceled) {
						t.Errorf("got %v, want %v", err, c.want)
					}
				case <-time.After(time.Second):
					t.Error("a second after the election, the call still waits for the old leader")
				}
			})
		})
	}
}
