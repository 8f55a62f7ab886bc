package cluster

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/cluster/apply"
	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/cluster/transport"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/text"
)

// Status returns the state of this node in the fleet. It never blocks on the network.
func (c *Cluster) Status() fsm.Status {
	s := c.standing()
	if at := c.recalled.Load(); at != nil && s.LastContact.IsZero() {
		s.LastContact = *at
	}
	return s
}

// recall keeps a time at which the state was current, unless it has a later one. Status reports it until a leader is heard again.
func (c *Cluster) recall(at time.Time) {
	if known := c.recalled.Load(); known == nil || at.After(*known) {
		c.recalled.Store(&at)
	}
}

// standing is like Status, but its LastContact ignores contact with a leader before this node became a voter or a non-voter.
func (c *Cluster) standing() fsm.Status {
	s := fsm.Status{Node: c.id, Applied: c.store.View().Index()}
	if aside := c.aside.Load(); aside != nil {
		s.Aside = *aside
	}
	if f := c.nonVoter.Load(); f != nil {
		return c.nonVoterStatus(f, s)
	}
	r := c.running.Load()
	if r == nil {
		return s
	}
	s.Leader = c.leader()
	s.Term = r.raft.CurrentTerm()
	s.CommitIndex = r.raft.CommitIndex()
	s.LastContact = r.transport.LastContact()
	if led := r.leadership.lastLed(); led.After(s.LastContact) {
		s.LastContact = led
	}
	if r.raft.State() == raft.Leader {
		// A leader has a quorum, because raft steps down when the lease of the leader ends.
		s.Quorum = r.leadership.current() != nil
		s.CaughtUp = s.Quorum && c.store.Halted() == nil
		return s
	}
	if commit, proven := r.transport.Commits.Committed(); proven {
		s.CommitIndex = max(s.CommitIndex, commit) // raft's own index ends with this node's log
	}
	s.Quorum = s.Leader != "" && time.Since(s.LastContact) < c.timing.Heartbeat
	s.CaughtUp = c.store.Halted() == nil && r.caughtUp(c.applier)
	return s
}

// lastLed returns when this node last accepted writes: now if it still does, zero if it never did.
func (t *leadership) lastLed() time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.now != nil {
		return time.Now()
	}
	return t.ended
}

// caughtUp reports whether a follower has applied everything that its leader had committed when it was last heard. It is false until the
// present leader has confirmed a commit of its own: after a start raft knows of no commit, and an empty log would count as up to date.
func (r *running) caughtUp(a *apply.Applier) bool {
	commit, proven := r.transport.Commits.Committed()
	if !proven || r.raft.AppliedIndex() < commit {
		return false
	}
	missing, err := r.missing(a, commit)
	return err == nil && missing == 0
}

// missing returns the index of the last command or configuration up to commit that is not applied to the state yet, or 0 if all are. It has
// to look into the log: other entries, such as the barriers of an idle leader, are never applied, so the commit index may be higher than
// that of any command.
func (r *running) missing(a *apply.Applier, commit uint64) (uint64, error) {
	seen := max(a.LastIndex(), r.noCommands.Load())
	for i := commit; i > seen; i-- {
		var l raft.Log
		err := r.logs.GetLog(i, &l)
		switch {
		case errors.Is(err, raft.ErrLogNotFound): // the entry was compacted into a snapshot, which the state includes
			return 0, nil
		case err != nil:
			return 0, err
		case l.Type == raft.LogCommand, l.Type == raft.LogConfiguration:
			return i, nil
		}
	}
	r.noCommands.Store(max(commit, seen))
	return 0, nil
}

// leader returns the id of the leader as far as this node knows, "" if there is none. Raft names a silent leader until this node starts an
// election. Such a leader does not count here, because a proposal to it would end with an unknown outcome.
func (c *Cluster) leader() string {
	if f := c.nonVoter.Load(); f != nil {
		if k := f.Leader(); k.Fresh(c.timing.Heartbeat) {
			return k.ID
		}
		return ""
	}
	r := c.running.Load()
	if r == nil {
		return ""
	}
	_, id := r.raft.LeaderWithID()
	if string(id) != c.id && time.Since(c.leaderSeen()) > c.timing.Heartbeat {
		return ""
	}
	return string(id)
}

// leaderSeen returns when this node last led or heard from a leader, or when it started if that is later.
func (c *Cluster) leaderSeen() time.Time {
	seen := c.started
	if f := c.nonVoter.Load(); f != nil {
		if k := f.Leader(); k.Contact.After(seen) {
			return k.Contact
		}
		return seen
	}
	r := c.running.Load()
	if r == nil {
		return seen
	}
	for _, t := range []time.Time{r.transport.LastContact(), r.leadership.lastLed(), r.began} {
		if t.After(seen) {
			seen = t
		}
	}
	return seen
}

// Members returns every node of the fleet that is not retired, in order of ids, as this node sees it now.
func (c *Cluster) Members() []fsm.Member {
	leader, list, voters := c.leader(), c.dir.Now(), c.voters()
	out := make([]fsm.Member, 0, len(list.Active))
	for _, id := range list.Active {
		p := list.All[id]
		m := fsm.Member{
			ID: id, Name: cmp.Or(p.Name, id), Address: p.Address, Voter: voters[id],
			Leader: id == leader, Self: id == c.id,
		}
		c.live.describe(&m)
		out = append(out, m)
	}
	return out
}

// voters returns the ids of raft's voters, as this node's log has them.
func (c *Cluster) voters() map[string]bool {
	var ids []string
	if c.nonVoter.Load() != nil {
		ids = c.members.Voters()
	} else if r := c.running.Load(); r != nil {
		ids = apply.VotersIn(r.servers())
	}
	out := map[string]bool{}
	for _, id := range ids {
		out[id] = true
	}
	return out
}

// servers returns the latest raft configuration in this node's log, committed or not.
func (r *running) servers() []raft.Server {
	f := r.raft.GetConfiguration() // never fails and does not wait
	if f.Error() != nil {
		return nil
	}
	return f.Configuration().Servers
}

// Health has measurements of this node that Status does not have.
type Health struct {
	// StoreSlowest is the duration of the slowest call to the store, among those under way and those of the last minute, accurate to about
	// a second. At Timing.StuckIO the process ends.
	StoreSlowest time.Duration
	// SnapshotFailure says why the last snapshot could not be written; "" if it was.
	SnapshotFailure string
	// CommitStall is how long this node has led without being able to commit; 0 if it can, or does not lead. At Timing.StuckLead the
	// process ends.
	CommitStall time.Duration
	// UnreachableLeader is the id of the leader if this node hears it but can't connect to it, otherwise "".
	UnreachableLeader string
	// Gossip is memberlist's measure of how late this node answers: 0 is good, 8 is the worst.
	Gossip int
	// WithoutGossip names the members that answer calls but not gossip, with their gossip addresses; "" if there are none.
	WithoutGossip string
}

// Health returns the present measurements. It never blocks on the network or the disk.
func (c *Cluster) Health() Health {
	var h Health
	if id := c.prober.unreachableLeader(); id == c.leader() {
		h.UnreachableLeader = id
	}
	if d := c.opened.Load(); d != nil {
		h.StoreSlowest = d.Slowest()
		if err := d.SnapshotFailure(); err != nil {
			h.SnapshotFailure = err.Error()
		}
	}
	if r := c.running.Load(); r != nil {
		h.CommitStall = r.leadership.stall()
	}
	if c.gossip != nil {
		h.Gossip = c.gossip.Health()
		h.WithoutGossip = text.FirstFew(c.live.withoutGossip(), 5, ", ")
	}
	return h
}

// Facts returns raft's own statistics for people: indexes, terms, the configuration. The keys are raft's. On a non-voter it also has the
// path of the log from a voter to this node.
func (c *Cluster) Facts() map[string]string {
	if f := c.nonVoter.Load(); f != nil {
		return map[string]string{"state": "raft does not run", "upstream": strings.Join(f.Leader().Path, " ")}
	}
	if r := c.running.Load(); r != nil {
		return r.raft.Stats()
	}
	return map[string]string{"state": "raft does not run"}
}

// proveCommits asks the leader to confirm its commit index whenever that is needed, until ctx ends. See transport.LeaderCommits.
func (c *Cluster) proveCommits(ctx context.Context, feed *transport.LeaderCommits) {
	pause := leaderBackoff()
	for {
		select {
		case <-feed.Unproven:
		case <-ctx.Done():
			return
		}
		term, silence, missing := feed.Missing()
		leader := c.leader()
		if !missing || leader == "" || leader == c.id { // the next message of a leader wakes this loop again
			pause.Reset()
			continue
		}
		index, err := c.confirmed(ctx, leader)
		if err == nil {
			feed.Prove(index, term, silence)
			feed.AskForProof()
			continue
		}
		// A new leader can't confirm anything before its barrier.
		if !loop.Sleep(ctx, pause.Next()) {
			return
		}
		feed.AskForProof()
	}
}

// confirmed returns a log index that covers every write acknowledged before the call.
func (c *Cluster) confirmed(ctx context.Context, leader string) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, c.callTimeout())
	defer cancel()
	read, err := peer.ReadIndex.Call(ctx, c.rpc, leader, &peerpb.ReadIndexRequest{})
	if err == nil {
		return read.GetIndex(), nil
	}
	// A leader whose state machine has halted serves no reads, but its log is complete, so the end of its log is an answer, too. It is
	// needed because that leader can hand over its leadership only to a node that knows itself to be up to date.
	hello, helloErr := peer.Hello.Call(ctx, c.rpc, leader, &peerpb.HelloRequest{Node: c.id, Verify: true})
	if helloErr != nil || !hello.GetLeading() {
		return 0, err
	}
	return hello.GetLastIndex(), nil
}
