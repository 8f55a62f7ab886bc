package cluster

import (
	"context"
	"crypto/hmac"
	"errors"
	"fmt"
	"slices"

	"github.com/palisade/palisade/cluster/apply"
	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/state/sealed"
	"github.com/palisade/palisade/internal/util/loop"
)

// The seal key is replaced in two phases. The leader first stages the new key on the disks of a majority of the voters, and then commits
// fsm.ReplaceSealKey. So every later quorum has a voter with the key, whenever the leader fails. The key never enters the log, because the
// holder of an earlier key could then follow each rotation.

// sealKeys returns the fleet's keyring, nil if this node does not have the current seal key.
func (c *Cluster) sealKeys() sealed.Keyring {
	if c.identity == nil {
		return nil // in tests without secrets
	}
	ring, _, _ := (&sealed.Secrets{View: c.store.View, Keys: c.identity.SealKeys}).Keyring()
	return ring
}

// hasSealKey reports whether the sender of a response has the seal key that is current in this node's state.
func (c *Cluster) hasSealKey(resp *peerpb.HelloResponse) bool {
	f, ok := c.store.View().Fleet()
	return ok && resp.GetSealed() && resp.GetSealGeneration() >= f.SealKey.Generation
}

// stageSealKey is the first phase of a rotation. It returns the op to append.
func (c *Cluster) stageSealKey(ctx context.Context, r *running, generation uint64) (fsm.ReplaceSealKey, *fsm.Error) {
	view := c.store.View()
	op := fsm.ReplaceSealKey{Generation: generation, AsOf: view.Index()}
	f, ok := view.Fleet()
	if !ok || generation != f.SealKey.Generation+1 || view.Readable(op) != nil {
		return op, nil //nolint:nilerr // the op will change nothing
	}
	refuse := func(why any) (fsm.ReplaceSealKey, *fsm.Error) {
		return op, &fsm.Error{Code: fsm.CodeConflict, Detail: fmt.Sprintf("the seal key was not replaced: %v; try again", why)}
	}
	ring := c.sealKeys()
	if uint64(len(ring)) != generation {
		return refuse("the leader does not have the current one")
	}
	next, earlier, err := ring.Next(f.ID)
	if err == nil {
		err = c.identity.StageSealKey(generation, next.Current())
	}
	if err != nil {
		return refuse(err)
	}
	voters := apply.VotersIn(r.servers())
	staged := reached(voters, func(id string) bool {
		n, known := view.Node(id) // raft removes a retired voter a moment later
		return id == c.id || known && n.Member() && c.sendSealKey(ctx, id, next) == nil
	})
	if len(staged) <= len(voters)/2 {
		return refuse(fmt.Sprintf("only %d of %d voters could store a new one", len(staged), len(voters)))
	}
	if standby := c.partner(view); standby != "" && c.live.alive(standby) {
		_ = c.sendSealKey(ctx, standby, next) // if this fails, entrustStandby sends the key later
	}
	op.Earlier = earlier
	return op, nil
}

// entrust sends the seal key to a node that votes, is about to, or is the standby. The caller has checked that.
func (c *Cluster) entrust(ctx context.Context, id string) error {
	if c.identity == nil {
		return nil // in tests without secrets
	}
	return c.sendSealKey(ctx, id, c.sealKeys())
}

func (c *Cluster) sendSealKey(ctx context.Context, id string, ring sealed.Keyring) error {
	if ring == nil {
		return errNoSeal
	}
	ctx, cancel := context.WithTimeout(ctx, c.callTimeout())
	defer cancel()
	_, err := peer.Entrust.Call(ctx, c.rpc, id, &peerpb.EntrustRequest{SealKey: ring[0], EarlierKeys: ring[1:]})
	return err
}

// onEntrust stores a seal key. Whichever node sends it, the key is right if it decrypts the secrets in the state. A key that is newer than
// the state is staged, if the sender also knows the key that this node has.
func (c *Cluster) onEntrust(_ context.Context, from string, req *peerpb.EntrustRequest) (*peerpb.EntrustResponse, error) {
	if c.identity == nil {
		return &peerpb.EntrustResponse{}, nil
	}
	c.sealing.Lock()
	defer c.sealing.Unlock()
	key, own := req.GetSealKey(), c.identity.SealKey()
	successor := own != nil && len(key) == pki.KeyBytes &&
		slices.ContainsFunc(req.GetEarlierKeys(), func(earlier []byte) bool { return hmac.Equal(earlier, own) })
	if successor {
		if err := c.identity.StageSealKey(uint64(len(req.GetEarlierKeys())), key); err != nil {
			return nil, err
		}
	}
	switch f, ok := c.store.View().Fleet(); {
	case ok && sealed.Unlock(f, key) != nil:
		if err := c.identity.PutSealKey(key); err != nil {
			return nil, err
		}
		if !hmac.Equal(own, key) {
			c.log.Info("this node was given the seal key", "by", from)
		}
	case successor:
	case !ok:
		return nil, fmt.Errorf("%w: this node does not know the fleet yet", fsm.ErrUnavailable)
	default:
		return nil, errors.New("this is not the seal key of this fleet")
	}
	return &peerpb.EntrustResponse{}, nil
}

// adoptSealKey replaces the seal key on the disk by a staged one, once the state has made that current.
func (c *Cluster) adoptSealKey() error {
	c.sealing.Lock()
	defer c.sealing.Unlock()
	if ring := c.sealKeys(); ring != nil {
		return c.identity.PutSealKey(ring.Current())
	}
	return nil
}

// shareSealKey brings a rotated seal key to voters that have missed it, until ctx ends. The leader checks the other voters, and they check
// the leader. It also calls voters that gossip takes for dead, because those may only lack the new gossip key.
func (c *Cluster) shareSealKey(ctx context.Context, r *running) {
	var term, generation uint64
	var confirmed []string
	for loop.Sleep(ctx, onTick(rotateAgain)) {
		f, ok := c.store.View().Fleet()
		if !ok || f.SealKey.Generation == 0 {
			continue
		}
		if term != r.raft.CurrentTerm() || generation != f.SealKey.Generation {
			term, generation, confirmed = r.raft.CurrentTerm(), f.SealKey.Generation, []string{c.id}
		}
		leader := c.leader()
		open := slices.DeleteFunc(apply.VotersIn(r.servers()), func(id string) bool {
			return slices.Contains(confirmed, id) || leader != c.id && leader != id
		})
		confirmed = append(confirmed, reached(open, func(id string) bool {
			resp, err := c.helloTo(ctx, id)
			return err == nil && (c.hasSealKey(resp) || c.entrust(ctx, id) == nil)
		})...)
	}
}
