package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/logstore"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/internal/util/loop"
)

// A node is gated while it may lack entries that it has acknowledged or votes that it has given. That is so after its store was lost,
// damaged or rolled back. A node that has just joined is gated, too, because its empty store looks like a lost one. With the vote of a
// gated node, a leader could be elected that lacks an acknowledged write. So it neither votes nor stands for election, even after a
// restart.
//
// To open the gate, the node asks the leader to prove that it still leads, and for the last index of its log. The gate opens once the node
// has applied the log up to that index. Then it has every committed entry that it once acknowledged, because the log of each later leader
// has these entries. The log of another follower is not enough, because that follower may be behind, too.

// start says how a node begins to take part.
type start struct {
	gated      bool // must not vote before the leader has brought this node up to date
	nonVoter   bool // receives the log as a stream, without raft
	madeMember bool // was a non-voter until now
}

// decideStart decides how this node begins to take part. Only Form begins a fleet, and it also makes the store of the first node. So an
// empty store means that the node has just joined or has lost its store. Either way the node begins as a gated non-voter. If the log that
// it receives makes it a voter, it starts raft.
func (c *Cluster) decideStart(d *logstore.Store) (start, error) {
	last, err := d.LastIndex()
	if err != nil {
		return start{}, err
	}
	hasState, err := d.Used()
	if err != nil {
		return start{}, err
	}
	gated, err := d.Gated()
	if err != nil {
		return start{}, err
	}
	nonVoter, err := d.NonVoter()
	if err != nil {
		return start{}, err
	}
	nonVoter = nonVoter || !hasState
	known := c.opts.KnownIndex()
	if last < known { // the known index may come from another store, so provenIndex must ignore it from now on
		if err := d.SetUnrelated(known); err != nil {
			return start{}, err
		}
	}
	switch {
	case gated:
	case !hasState:
		c.log.Info("the store is empty: this node does not vote until a leader has brought it up to date", "known_index", known)
	case last < known:
		c.log.Warn("the store is older than what this node is known to have applied: it was rolled back; the node does not vote until it is up to date",
			"store_index", last, "known_index", known)
	default:
		return start{nonVoter: nonVoter}, nil
	}
	return start{gated: true, nonVoter: nonVoter}, d.SetGated(true)
}

// openGate lets a gated node vote once it is up to date with a leader.
func (c *Cluster) openGate(ctx context.Context, r *running) {
	logged := time.Now()
	for r.transport.Gated.Load() {
		if err := c.tryGate(ctx, r); err == nil {
			if err := r.disk.SetGated(false); err != nil {
				return // the store has ended the process
			}
			r.transport.Gated.Store(false)
			c.log.Info("up to date with the leader: this node votes again", "index", r.raft.AppliedIndex())
			return
		} else if time.Since(logged) >= logEvery {
			logged = time.Now()
			c.log.Info("not voting yet: this node must first be brought up to date by a leader, which the other voters elect", "state", err)
		}
		if !loop.Sleep(ctx, catchUpTry) {
			return
		}
	}
}

// tryGate returns nil once this node has applied everything that the leader's log had when the leader proved that it leads.
func (c *Cluster) tryGate(ctx context.Context, r *running) error {
	leader := c.leader()
	if leader == "" || leader == c.id {
		return errNoLeader
	}
	call, cancel := context.WithTimeout(ctx, c.callTimeout())
	defer cancel()
	resp, err := peer.Hello.Call(call, c.rpc, leader, &peerpb.HelloRequest{Node: c.id, Verify: true})
	if err != nil {
		return err
	}
	if !resp.GetLeading() {
		return errors.New("the peer that was named as the leader does not lead")
	}
	for r.raft.AppliedIndex() < resp.GetLastIndex() {
		if c.leader() != leader || r.raft.CurrentTerm() != resp.GetTerm() {
			return errors.New("the leader changed")
		}
		if !loop.Sleep(ctx, catchUpTry) {
			return ctx.Err()
		}
	}
	return nil
}
