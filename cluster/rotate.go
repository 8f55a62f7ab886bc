package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/cluster/gossip"
	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
)

const (
	rotateAgain = time.Second      // how often the leader looks for the next step of a rotation
	rotateSay   = 30 * time.Second // how often it logs for which nodes a rotation waits
)

// What can be rotated.
const (
	rotateCA     = "ca"
	rotateGossip = "gossip"
)

// RotateCA begins to replace the fleet's authority. The present authority certifies the new one, so nodes that do not know the new one yet
// accept its certificates. Nodes renew their certificates by themselves. The old authority is removed when every member has confirmed a
// certificate of the new one. That includes dead members, because a node that missed the change could not come back (see
// fsm.View.AwaitingCA). RotateCA works on any node, and blocks until the rotation has begun or ctx ends. A refusal is an *fsm.Error.
//
// A rotation is needed if a retired voter may be in other hands: the voter had the seal key, and could sign certificates of the present
// authority.
func (c *Cluster) RotateCA(ctx context.Context, actor, from string) error {
	return c.rotate(ctx, rotateCA, actor, from)
}

// RotateGossipKey begins to replace the gossip key. First all nodes get the new key to decrypt with, then they encrypt with it, then the
// old one is deleted. Nodes that are away get the new key when they come back. See RotateCA and AwaitingGossipKey.
func (c *Cluster) RotateGossipKey(ctx context.Context, actor, from string) error {
	return c.rotate(ctx, rotateGossip, actor, from)
}

func (c *Cluster) rotate(ctx context.Context, what, actor, from string) error {
	ctx, cancel := c.withDeadline(ctx)
	defer cancel()
	req := &peerpb.RotateRequest{What: what, Actor: actor, From: from}
	resp, err := toLeader(ctx, c, peer.Rotate, req, c.onRotate)
	if err != nil {
		return err
	}
	if resp.GetRefusal() != nil {
		return decodeRefusal(resp.GetRefusal())
	}
	c.waitOwn(ctx, resp.GetIndex())
	return nil
}

// onRotate begins a rotation as the leader.
func (c *Cluster) onRotate(ctx context.Context, from string, req *peerpb.RotateRequest) (*peerpb.RotateResponse, error) {
	now, err := c.leads(ctx)
	if err != nil {
		return nil, err
	}
	if err := c.knows(from); err != nil {
		return nil, err
	}
	a, f, err := c.authority(c.store.View())
	if err != nil {
		return nil, err
	}
	var op fsm.Op
	switch req.GetWhat() {
	case rotateCA:
		next, err := a.Next(f.ID, now)
		if err != nil {
			return nil, err
		}
		ca, err := sealCA(f.ID, c.sealKeys().Current(), next)
		if err != nil {
			return nil, err
		}
		op = fsm.StartCA{CA: ca}
	case rotateGossip:
		key, err := gossip.NewKey(f.ID, c.sealKeys().Current())
		if err != nil {
			return nil, err
		}
		op = fsm.AddGossipKey{Key: key}
	default:
		return nil, fmt.Errorf("%q can't be rotated", req.GetWhat())
	}
	cmd := fsm.Command{Actor: req.GetActor(), From: req.GetFrom(), Op: op}
	if err := checkOrigin(from, cmd); err != nil {
		return nil, err
	}
	res, err := c.proposeFor(ctx, from, cmd)
	if err != nil {
		return nil, err
	}
	resp := &peerpb.RotateResponse{Index: res.Index}
	if res.Err != nil {
		resp.Refusal = encodeRefusal(res.Err)
	}
	return resp, nil
}

// manageRotations takes the further steps of rotations while this node leads, until ctx ends.
func (c *Cluster) manageRotations(ctx context.Context, r *running) {
	logged := time.Now()
	for {
		turned := r.leadership.change()
		var retry <-chan time.Time
		if r.leadership.current() != nil {
			waiting, err := c.advance(ctx, c.store.View())
			if (err != nil || waiting != "") && time.Since(logged) >= rotateSay {
				logged = time.Now()
				c.log.Warn("a rotation of keys is still waiting", "waiting", waiting, "err", err)
			}
			retry = time.After(onTick(rotateAgain))
		}
		select {
		case <-ctx.Done():
			return
		case <-turned:
		case <-retry:
		}
	}
}

// advance takes the next step of a rotation, and returns a text that says what the rotation waits for, "" if there is nothing. After a node
// was retired, it begins a rotation of the gossip key, because that node has the old key. It also replaces a CA
// or gossip key that an earlier seal key has sealed.
func (c *Cluster) advance(ctx context.Context, view *fsm.View) (waiting string, err error) {
	f, ok := view.Fleet()
	if !ok {
		return "", nil
	}
	if len(f.CAs) > 1 {
		if ids := view.AwaitingCA(); len(ids) > 0 {
			waiting = "for certificates of the new CA on " + strings.Join(ids, ", ")
		} else if err := c.step(ctx, fsm.FinishCA{ID: f.CAs[0].ID}); err != nil {
			return "for the end of the old CA", err
		}
	}
	ring := c.sealKeys()
	if ca := f.CAs[0]; len(f.CAs) == 1 && ring.Outdated(pki.AuthorityPurpose(f.ID, ca.ID), ca.SealedKey) {
		_, err := c.onRotate(ctx, c.id, &peerpb.RotateRequest{What: rotateCA, Actor: "node:" + c.id})
		return "for a CA under the new seal key", err
	}
	retired, newest := view.LastRetired(), uint64(0)
	for _, g := range f.GossipKeys {
		newest = max(newest, g.Index)
		var op fsm.Op
		switch g.State {
		case fsm.GossipKeyAdded:
			op = fsm.UseGossipKey{ID: g.ID}
			if g.Index < retired { // the retired node may have this key
				return "for another gossip key", c.step(ctx, fsm.RemoveGossipKey{ID: g.ID})
			}
		case fsm.GossipKeyOld:
			op = fsm.RemoveGossipKey{ID: g.ID}
		default:
			continue
		}
		if ids := c.AwaitingGossipKey(ctx); len(ids) > 0 {
			return "for the gossip key on " + strings.Join(ids, ", "), nil
		}
		return "for the gossip key", c.step(ctx, op)
	}
	if g := f.GossipKeys[0]; newest < retired || ring.Outdated(pki.GossipPurpose(f.ID, g.ID), g.SealedKey) {
		_, err := c.onRotate(ctx, c.id, &peerpb.RotateRequest{What: rotateGossip, Actor: "node:" + c.id})
		return "for a new gossip key", err
	}
	return waiting, nil
}

func (c *Cluster) step(ctx context.Context, op fsm.Op) error {
	res, err := c.Propose(ctx, fsm.Command{Actor: "node:" + c.id, Op: op})
	if err == nil && res.Err != nil {
		err = res.Err
	}
	return err
}

// AwaitingGossipKey returns the living members that have not taken the fleet's present gossip keys. The next step of a rotation waits for
// them. It asks all of them, and blocks for at most a few seconds.
func (c *Cluster) AwaitingGossipKey(ctx context.Context) []string {
	f, ok := c.store.View().Fleet()
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.callTimeout())
	defer cancel()
	var alive []string
	for _, m := range c.Members() {
		if m.Alive { // a dead member asks for the keys when it comes back
			alive = append(alive, m.ID)
		}
	}
	current := reached(alive, func(id string) bool {
		resp, err := c.helloTo(ctx, id)
		return err == nil && resp.GetKeysRevision() >= f.Revision
	})
	return slices.DeleteFunc(alive, func(id string) bool { return slices.Contains(current, id) })
}

// helloTo calls Hello on any member, this node included. It waits for at most callTimeout.
func (c *Cluster) helloTo(ctx context.Context, id string) (*peerpb.HelloResponse, error) {
	return c.helloWithin(ctx, id, c.callTimeout())
}

func (c *Cluster) helloWithin(ctx context.Context, id string, timeout time.Duration) (*peerpb.HelloResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	req := &peerpb.HelloRequest{Node: c.id, Membership: c.tellMembers(), Announcements: c.dir.Announcements()}
	if id == c.id {
		return c.onHello(ctx, c.id, req)
	}
	resp, err := peer.Hello.Call(ctx, c.rpc, id, req)
	c.hearMembers(id, resp.GetMembership())
	c.hearAddresses(resp.GetAnnouncements())
	return resp, err
}
