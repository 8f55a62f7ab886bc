package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/internal/util/wan"
)

const (
	helloTime  = 5 * wan.MaxRoundTrip // covers a new connection, but no loss
	logEvery   = 5 * time.Second
	catchUpTry = 50 * time.Millisecond
)

// callTimeout is the timeout of a call that the peer answers at once.
func (c *Cluster) callTimeout() time.Duration { return c.Distance().Call(helloTime) }

// onHello answers a peer with the state of this node's store and the leader that this node knows. That works as soon as the store is open,
// before raft runs.
func (c *Cluster) onHello(ctx context.Context, from string, req *peerpb.HelloRequest) (*peerpb.HelloResponse, error) {
	c.hearMembers(from, req.GetMembership())
	c.hearAddresses(req.GetAnnouncements())
	resp := &peerpb.HelloResponse{
		Announcements: c.dir.Announcements(),
		Node:          c.id, Version: c.opts.Version, Sealed: c.identity != nil && c.identity.SealKey() != nil,
		Leader: c.leader(), Membership: c.tellMembers(), CaughtUp: c.Status().CaughtUp && !c.diverged.Load(), Room: c.streams.Room(),
		Padding: req.GetPadding(), UnreachableLeader: c.prober.unreachableLeader(),
	}
	if ring := c.sealKeys(); ring != nil {
		resp.SealGeneration = uint64(len(ring) - 1)
	}
	if c.keyring != nil {
		_, _, resp.KeysRevision = c.keyring.Standing()
	}
	if f := c.nonVoter.Load(); f != nil {
		k := f.Leader()
		resp.Term, resp.LastIndex, resp.Follows = k.Term, f.Index(), true
		return resp, nil
	}
	r := c.running.Load()
	if r == nil {
		d := c.opened.Load()
		if d == nil {
			return nil, errors.New("the store is not open yet")
		}
		last, err := d.LastIndex()
		if err != nil {
			return nil, err
		}
		resp.LastIndex, resp.Gated = last, true
		return resp, nil
	}
	resp.Term = r.raft.CurrentTerm()
	resp.Leading = r.leadership.current() != nil
	if resp.Leading && req.GetVerify() {
		resp.Leading = c.verifyLeader(ctx, r) == nil
	}
	// The index is read after verifyLeader, so it includes every write that was acknowledged before that.
	resp.LastIndex = r.raft.LastIndex()
	resp.Gated = r.transport.Gated.Load()
	return resp, nil
}
