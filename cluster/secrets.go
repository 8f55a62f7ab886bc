package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/palisade/palisade/cluster/gossip"
	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/cluster/quorum"
	"github.com/palisade/palisade/cluster/stream"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/util/loop"
)

// secretsAgain is the pause before a node asks again for gossip keys that no other node could give.
const secretsAgain = time.Second

var errNoSeal = errors.New("this node has no seal key: it does not vote")

// followKeys keeps this node's keys in step with the state until ctx ends. A node without the seal key asks a voter for the gossip keys.
func (c *Cluster) followKeys(ctx context.Context) {
	view := c.store.View()
	for w := c.store.Watch(view.Index()); ctx.Err() == nil; {
		done := true
		if f, ok := view.Fleet(); ok {
			var err error
			if done, err = c.takeKeys(ctx, f); err != nil {
				c.log.Warn("gossip keys of the fleet can't be taken", "err", err)
			}
			if err := c.adoptSealKey(); err != nil {
				c.log.Error("the new seal key stays staged, and the old one on the disk", "err", err)
				done = false
			}
		}
		next, cancel := ctx, context.CancelFunc(func() {})
		if !done { // some keys are missing
			next, cancel = context.WithTimeout(ctx, secretsAgain)
		}
		if view = nextMembers(next, w); view == nil {
			view = c.store.View()
		}
		cancel()
	}
}

// takeKeys uses the fleet's gossip keys from now on. It returns false if some are missing and no node can give them now.
func (c *Cluster) takeKeys(ctx context.Context, f *fsm.Fleet) (done bool, err error) {
	if c.opts.seams.takeKeys != nil {
		c.opts.seams.takeKeys()
	}
	if done, err := c.keyring.Follow(f); done || err != nil {
		return done, err
	}
	if seal := c.sealKeys().Current(); seal != nil {
		keys, err := gossip.OpenKeys(f, seal)
		if err != nil {
			return false, err
		}
		return true, c.keyring.Put(keys)
	}
	for _, id := range c.votersFirst() {
		call, cancel := context.WithTimeout(ctx, c.callTimeout())
		resp, err := peer.Secrets.Call(call, c.rpc, id, &peerpb.SecretsRequest{Revision: f.Revision})
		cancel()
		if err == nil {
			return true, c.keyring.Put(gossip.DecodeKeys(resp.GetKeys()))
		}
	}
	return false, nil
}

// knows returns an error unless the state has the node as a member. The port also accepts nodes with a valid certificate that this node
// does not know yet, so that they can bring this node up to date if its state is old. Calls that change something or return secrets are
// for members only, because after a restore, a node that the state does not have may still hold a valid certificate.
func (c *Cluster) knows(node string) error {
	if _, ok := c.dir.Peer(node); !ok {
		return fmt.Errorf("%w: node %q is not a member", fsm.ErrUnavailable, node)
	}
	return nil
}

// onSecrets sends a member the decrypted gossip keys.
func (c *Cluster) onSecrets(_ context.Context, from string, req *peerpb.SecretsRequest) (*peerpb.SecretsResponse, error) {
	if err := c.knows(from); err != nil {
		return nil, err
	}
	if c.sealKeys() == nil {
		return nil, fmt.Errorf("%w: %w", fsm.ErrUnavailable, errNoSeal)
	}
	f, ok := c.store.View().Fleet()
	if !ok || f.Revision < req.GetRevision() {
		return nil, fmt.Errorf("%w: this node's state is older than what is asked for", fsm.ErrUnavailable)
	}
	keys, err := gossip.OpenKeys(f, c.sealKeys().Current())
	if err != nil {
		return nil, err
	}
	return &peerpb.SecretsResponse{Keys: keys.Encode()}, nil
}

// authority decrypts the fleet's present authority, for which it needs the seal key.
func (c *Cluster) authority(view *fsm.View) (*pki.Authority, *fsm.Fleet, error) {
	if c.sealKeys() == nil {
		return nil, nil, errNoSeal
	}
	f, ok := view.Fleet()
	if !ok {
		return nil, nil, errors.New("there is no fleet yet")
	}
	a, err := openAuthority(f, c.sealKeys().Current())
	if err != nil {
		return nil, nil, err
	}
	return a, f, nil
}

// forgetEvery is how often a non-voter that still has the seal key checks whether it may delete it.
const forgetEvery = 5 * time.Second

// forgetSeal deletes this node's seal key when the node no longer votes. Otherwise the fleet's secrets could be decrypted with the disk of
// a former voter for ever. It deletes the key only after a majority of the voters has reported that they have it, and runs until ctx ends.
// It ends before raft starts again, so it never deletes a key that was just received.
func (c *Cluster) forgetSeal(ctx context.Context, f *stream.NonVoter) {
	if c.identity == nil {
		return // in tests without secrets
	}
	for {
		if c.identity.SealKey() != nil && c.mayForget(ctx, f) {
			if err := c.identity.DropSealKey(); err != nil {
				c.log.Error("this node does not vote, but its seal key could not be deleted", "err", err)
			} else {
				c.log.Info("this node does not vote: its seal key was deleted")
			}
		}
		if !loop.Sleep(ctx, forgetEvery) {
			return
		}
	}
}

// mayForget reports whether this node is certainly neither a voter nor the standby, and a majority of the voters has the seal key.
func (c *Cluster) mayForget(ctx context.Context, f *stream.NonVoter) bool {
	follows := func() bool {
		role, known := c.members.Role(c.id)
		return known && role == quorum.NonVoter && f.CaughtUp() && !c.isStandby()
	}
	if !follows() {
		return false
	}
	voters := c.voterIDs()
	sealed := reached(voters, func(id string) bool {
		resp, err := c.helloTo(ctx, id)
		return err == nil && c.hasSealKey(resp)
	})
	return len(sealed) > len(voters)/2 && follows() && ctx.Err() == nil
}
