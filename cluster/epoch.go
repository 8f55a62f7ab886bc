package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/logstore"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/state/sealed"
	"github.com/palisade/palisade/internal/util/loop"
)

// A fleet that has lost its quorum for good continues from one node under the next epoch, see Refound. A node that has heard of the new
// epoch no longer helps to commit entries of the earlier one: each call has the epoch of its sender, as does the greeting on a raft
// connection, and both sides refuse a peer with a lower epoch. A node that hears of a higher epoch, with the signature of the fleet's
// authority, ends Run. The next Run sets the store aside before it opens a port. The node is then gated: it does not vote until a leader
// has brought it up to date (see gate.go).
//
// The new store is complete, with the proof of the epoch in it, before it replaces the old one. The identity is changed after that. If a
// crash prevents this, the next start reads the epoch from the store. The log index skips fsm.EpochIndexGap, so that no index that the
// fleet may have used before is used again, and a kernel or client with such an index can be recognized as older.

// openEpoch opens the store of this node's epoch. A store of an earlier epoch is set aside. A store of a later epoch comes from a recovery
// that was interrupted before it changed the identity; the proof in the store is enough to follow that epoch.
func openEpoch(o logstore.Options, i *Identity) (*logstore.Store, error) {
	s, err := logstore.Open(o)
	if err != nil {
		return nil, err
	}
	fail := func(err error) (*logstore.Store, error) { return nil, errors.Join(err, s.Close()) }
	epoch, proof, err := s.Epoch()
	if err != nil {
		return fail(err)
	}
	want := i.Epoch()
	switch {
	case epoch == want:
		return s, nil
	case epoch > want && proof == nil:
		return fail(fmt.Errorf("the store %s is of epoch %d of the fleet, this node of epoch %d: put the identity of the same time beside it",
			o.Dir, epoch, want))
	case epoch > want:
		if err := i.FollowEpoch(proof); err != nil {
			return fail(err)
		}
		return s, nil
	}
	if used, err := s.Used(); err != nil {
		return fail(err)
	} else if !used { // the node has just joined
		return s, s.SetEpoch(want)
	}
	last, err := s.LastIndex()
	if err != nil {
		return fail(err)
	}
	next, err := s.SetAside(fmt.Sprintf("the fleet goes on under epoch %d; this is of epoch %d, up to log index %d", want, epoch, last))
	if err != nil {
		return nil, fmt.Errorf("set the store of epoch %d aside: %w", epoch, err)
	}
	return next, nil
}

// spreadEpoch contacts each member until it has answered in this epoch, because members that were offline do not know the epoch yet. The
// first epoch need not be spread.
func (c *Cluster) spreadEpoch(ctx context.Context, r *running) {
	if c.contacts == nil || c.contacts.Self().Epoch <= 1 {
		return
	}
	met := map[string]bool{}
	for {
		if r.leadership.current() != nil {
			left := slices.DeleteFunc(c.dir.Now().Others(c.id), func(id string) bool { return met[id] })
			for _, id := range c.answering(ctx, left) {
				met[id] = true
			}
		}
		if !loop.Sleep(ctx, spreadAgain) {
			return
		}
	}
}

// answering returns the nodes that answer now.
func (c *Cluster) answering(ctx context.Context, ids []string) []string {
	return reached(ids, func(id string) bool {
		_, err := c.helloTo(ctx, id)
		return err == nil
	})
}

// reached calls nodes and returns those for which call returns true. It calls many at once, because after the loss of a quorum most may be
// dead, and each dead node costs a timeout.
func reached(ids []string, call func(id string) bool) (out []string) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	room := make(chan struct{}, spreadAtOnce)
	for _, id := range ids {
		room <- struct{}{}
		wg.Go(func() {
			defer func() { <-room }()
			if call(id) {
				mu.Lock()
				defer mu.Unlock()
				out = append(out, id)
			}
		})
	}
	wg.Wait()
	return out
}

const spreadAtOnce = 64

// spreadAgain is how soon a member that did not answer is contacted again.
const spreadAgain = time.Second

// signEpoch opens the fleet's authority with a seal key and signs the proof of an epoch.
func signEpoch(f *fsm.Fleet, seal []byte, epoch uint64, node string) (*pki.EpochProof, *pki.Authority, error) {
	a, err := openAuthority(f, seal)
	if err != nil {
		return nil, nil, err
	}
	proof, err := a.SignEpoch(f.ID, epoch, node)
	return proof, a, err
}

// openAuthority opens the current authority of a fleet.
func openAuthority(f *fsm.Fleet, seal []byte) (*pki.Authority, error) {
	ca, ok := f.CurrentCA()
	if !ok {
		return nil, errors.New("the fleet has no current authority")
	}
	key, err := sealed.Unlock(f, seal).Open(pki.AuthorityPurpose(f.ID, ca.ID), ca.SealedKey)
	if err != nil {
		return nil, fmt.Errorf("the authority's key: %w", err)
	}
	return pki.OpenAuthority(ca.Certificate, ca.Cross, key)
}

// beside runs f in a goroutine that Run waits for, unless Run is already ending. The context of f ends when Run ends.
func (c *Cluster) beside(f func(context.Context)) {
	c.calls.start(func() { f(c.callCtx) })
}

func encodeProof(p *pki.EpochProof) *peerpb.EpochProof {
	if p == nil {
		return nil
	}
	return &peerpb.EpochProof{Epoch: p.Epoch, Node: p.Node, Signature: p.Signature}
}

func decodeProof(p *peerpb.EpochProof) *pki.EpochProof {
	if p == nil {
		return nil
	}
	return &pki.EpochProof{Epoch: p.GetEpoch(), Node: p.GetNode(), Signature: p.GetSignature()}
}
