package cluster

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/cluster/apply"
	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/cluster/quorum"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	// manageEvery is how often the leader checks the voters, and manageAgain the pause while a change is under way.
	manageEvery = time.Second
	manageAgain = 100 * time.Millisecond
	// stageTime is how long a node may take to start raft before another one is tried.
	stageTime = time.Minute
	// skipTime is how long a node that could not become a voter is not considered.
	skipTime = 2 * time.Minute
	// askedAgain is the pause before a non-voter that was not up to date is asked again.
	askedAgain = 500 * time.Millisecond
	// handOverTime is how long a leader that is to leave waits for another to take over. Then it steps down.
	handOverTime = 10 * time.Second
)

// voterManager changes raft's members while this node leads, as quorum.Plan decides.
//
// A node becomes a voter in two steps. First it is staged: it reads in the log that it is a member of raft, starts raft, and shows that
// raft's messages reach it. Then it gets the seal key, which decrypts the fleet's secrets, and its vote. The log records both steps, so the
// node learns of them even if a call is lost.
type voterManager struct {
	c           *Cluster
	r           *running
	entrusted   map[string]bool      // voters that have the seal key
	skipUntil   map[string]time.Time // until when a node is not considered
	failedCalls map[string]int       // failed calls in a row to nodes that count as alive
	staged      map[string]time.Time // since when a node is staged
	leaving     time.Time            // since when this leader is to hand over
}

// manageVoters keeps raft's members as the state, the settings and the failures of nodes require, while this node leads. It makes one
// change at a time, until ctx ends.
func (c *Cluster) manageVoters(ctx context.Context, r *running) {
	var t *voterManager
	for {
		list, turned := c.dir.Now(), r.leadership.change()
		var retry <-chan time.Time
		switch term := r.leadership.current(); {
		case term == nil:
			t = nil
		case t == nil:
			t = &voterManager{c: c, r: r, entrusted: map[string]bool{}, skipUntil: map[string]time.Time{}, failedCalls: map[string]int{},
				staged: map[string]time.Time{}}
			fallthrough
		default:
			t.entrustVoters(ctx)
			pause := onTick(manageEvery)
			if release, err := r.holdMembers(ctx); err == nil {
				if t.step(ctx, list, term) {
					pause = manageAgain
				}
				release()
			}
			retry = time.After(pause)
		}
		select {
		case <-ctx.Done():
			return
		case <-list.Superseded:
		case <-turned:
		case <-retry:
		}
	}
}

// step makes the next change, if there is one. It reports whether to look again soon.
func (t *voterManager) step(ctx context.Context, list *members.Listing, term *leaderTerm) (soon bool) {
	settings := t.c.store.View().Settings()
	want := cmp.Or(t.c.opts.seams.voters, settings.WantedVoters())
	all := t.candidates(ctx, list, term)
	if t.c.store.Halted() != nil {
		t.yield(ctx, all)
		return false // a halted state may have an old list of nodes
	}
	s := quorum.Plan(all, want, settings.VoterPatience())
	if s.Kind != quorum.HandOver {
		t.leaving = time.Time{}
	}
	id := raft.ServerID(s.ID)
	switch s.Kind {
	case quorum.Stage:
		// Nodes that are to become voters together are all checked first. Otherwise, one that can't would make the others join raft and
		// leave it again and again.
		for with, next := slices.Clone(all), s; next.Kind == quorum.Stage; next = quorum.Plan(with, want, settings.VoterPatience()) {
			if !t.canBeStaged(ctx, next.ID) {
				return true
			}
			with[slices.IndexFunc(with, func(c quorum.Candidate) bool { return c.ID == next.ID })].Role = quorum.Staged
		}
		t.staged[s.ID] = time.Now()
		t.change("it becomes a member of raft", s, func() raft.IndexFuture {
			return t.r.raft.AddNonvoter(id, raft.ServerAddress(s.ID), 0, enqueueTime)
		})
	case quorum.Promote:
		if !t.majorityAnswers(ctx, all, func(c quorum.Candidate) bool { return c.Role == quorum.Voter || c.ID == s.ID }) {
			return false
		}
		if err := t.c.entrust(ctx, s.ID); err != nil {
			t.c.log.Warn("a node that is to vote could not be given the seal key", "peer", s.ID, "err", err)
			return false
		}
		t.entrusted[s.ID] = true
		delete(t.staged, s.ID)
		t.change("it votes", s, func() raft.IndexFuture {
			return t.r.raft.AddVoter(id, raft.ServerAddress(s.ID), 0, enqueueTime)
		})
	case quorum.Remove:
		if !t.majorityAnswers(ctx, all, func(c quorum.Candidate) bool { return c.Role == quorum.Voter && c.ID != s.ID }) {
			return false
		}
		t.remove(ctx, s)
	case quorum.HandOver:
		t.handOver(s, all)
	case quorum.None:
		for _, c := range all {
			soon = soon || c.Role == quorum.Staged
		}
		return soon
	}
	return true
}

// candidates returns all nodes of the fleet and all members of raft, as this leader sees them.
func (t *voterManager) candidates(ctx context.Context, list *members.Listing, term *leaderTerm) []quorum.Candidate {
	now, view, servers := time.Now(), t.c.store.View(), t.r.servers()
	known := map[string]bool{}
	var out []quorum.Candidate
	add := func(id string, role quorum.Role) {
		known[id] = true
		c := quorum.Candidate{ID: id, Role: role, Leader: id == t.c.id, Barred: true}
		if n, ok := view.Node(id); ok {
			c.Zone, c.Version, c.Remote = n.Zone, n.Version, n.Remote
			c.Barred = n.State == fsm.NodeDrained || n.Remote
		}
		if _, member := list.Peer(id); !member {
			c.Barred, c.Retired = true, true
		}
		switch {
		case c.Leader:
			c.Alive, c.Current = true, true
		case role == quorum.NonVoter:
			c.Alive = t.c.live.alive(id)
			c.Current = c.Alive && now.After(t.skipUntil[id])
		default:
			// No node counts as dead before this leader has had the time to hear from it. Only contact by raft counts, because a node that
			// is alive by gossip alone can't vote. Nor is a node of use that answers heartbeats but does not get the log.
			heard := slices.MaxFunc([]time.Time{t.r.transport.KeptUp(raft.ServerID(id)), term.since, t.since(id, role)}, time.Time.Compare)
			c.Dead = now.Sub(heard)
			if c.Alive = c.Dead < t.c.timing.Heartbeat; c.Alive {
				c.Dead = 0
			}
		}
		if role == quorum.Staged {
			c.Current = c.Alive && t.upToDate(ctx, id)
			// Raft can't reach the node until it has started raft, which may take up to stageTime. If it counted as dead meanwhile, a slow
			// node would be removed and staged again for ever.
			c.Alive = c.Alive || t.c.live.alive(id)
			c.Barred = c.Barred || t.overdue(id, c.Current)
		}
		out = append(out, c)
	}
	for _, s := range servers {
		add(string(s.ID), apply.RoleIn(servers, string(s.ID)))
	}
	for _, id := range list.Active {
		if !known[id] {
			add(id, quorum.NonVoter)
		}
	}
	return out
}

// since returns when a node was staged, zero if it is not.
func (t *voterManager) since(id string, role quorum.Role) time.Time {
	if _, known := t.staged[id]; !known && role == quorum.Staged { // an earlier leader has staged it
		t.staged[id] = time.Now()
	}
	return t.staged[id]
}

// overdue reports whether a staged node took too long to start raft. It is then not considered for a while.
func (t *voterManager) overdue(id string, current bool) bool {
	if current || time.Since(t.staged[id]) < stageTime {
		return false
	}
	t.skipUntil[id] = time.Now().Add(skipTime)
	return true
}

// majorityAnswers reports whether a majority of the nodes that will vote after a change answers now. It is not enough that they were heard
// a moment ago, because without a living majority the change can't be undone.
func (t *voterManager) majorityAnswers(ctx context.Context, all []quorum.Candidate, will func(quorum.Candidate) bool) bool {
	var voters []string
	for _, c := range all {
		if will(c) {
			voters = append(voters, c.ID)
		}
	}
	return len(t.c.answering(ctx, voters)) > len(voters)/2
}

// canBeStaged asks a non-voter whether it could become a member of raft now.
func (t *voterManager) canBeStaged(ctx context.Context, id string) bool {
	resp, err := t.c.helloTo(ctx, id)
	if err == nil {
		delete(t.failedCalls, id)
		if resp.GetFollows() && resp.GetCaughtUp() {
			return true
		}
		t.skipUntil[id] = time.Now().Add(askedAgain)
		return false
	}
	// Nodes that do not answer cost a timeout each, so they are asked less and less often. Otherwise healthy ones would never be asked.
	t.skipUntil[id] = time.Now().Add(loop.Doubled(askedAgain, t.failedCalls[id], skipTime))
	t.failedCalls[id]++
	return false
}

// upToDate asks a staged node whether raft has given it everything that this leader has applied.
func (t *voterManager) upToDate(ctx context.Context, id string) bool {
	index := t.r.raft.AppliedIndex()
	resp, err := t.c.helloTo(ctx, id)
	return err == nil && !resp.GetFollows() && !resp.GetGated() && resp.GetLeader() == t.c.id && resp.GetLastIndex() >= index
}

// remove removes a node from raft and tells the node. Raft itself does not tell the node, because it stops replicating to a removed node.
func (t *voterManager) remove(ctx context.Context, s quorum.Step) {
	delete(t.staged, s.ID)
	delete(t.entrusted, s.ID)
	if t.change("it becomes a non-voter", s, func() raft.IndexFuture {
		return t.r.raft.RemoveServer(raft.ServerID(s.ID), 0, enqueueTime)
	}) {
		_, _ = t.c.helloTo(ctx, s.ID) // if this call fails, the node asks, see awaitRemoval
	}
}

// handOver transfers the leadership to another voter, once. If no other voter has taken over after handOverTime, the leader removes itself
// from raft, which ends its leadership.
func (t *voterManager) handOver(s quorum.Step, all []quorum.Candidate) {
	if t.leaving.IsZero() {
		t.leaving = time.Now()
	}
	if next := quorum.Heirs(all); len(next) > 0 && t.r.transferred.CompareAndSwap(false, true) {
		t.transfer(next[0].ID, s.Why)
		return
	}
	if !s.Stay && time.Since(t.leaving) > handOverTime {
		t.change("it steps down and becomes a non-voter", s, func() raft.IndexFuture {
			return t.r.raft.RemoveServer(raft.ServerID(s.ID), 0, enqueueTime)
		})
	}
}

// yield transfers the leadership to a voter whose state machine has not halted, because this leader would refuse every write. This node may
// be elected again, because its log may have entries that the others lack. So, unlike handOver, yield may transfer the leadership
// repeatedly. Raft can get stuck over a transfer, but this leader refuses all writes anyway.
func (t *voterManager) yield(ctx context.Context, all []quorum.Candidate) {
	for _, heir := range quorum.Heirs(all) {
		if resp, err := t.c.helloTo(ctx, heir.ID); heir.Leader || err != nil || !resp.GetCaughtUp() {
			continue
		}
		t.transfer(heir.ID, "its state has halted")
		return
	}
}

func (t *voterManager) transfer(to, why string) {
	t.c.log.Info("handing over the leadership", "why", why, "to", to)
	if err := t.r.raft.LeadershipTransferToServer(raft.ServerID(to), raft.ServerAddress(to)).Error(); err != nil {
		t.c.log.Warn("the leadership could not be handed over", "to", to, "err", err)
	}
}

// change makes one change to raft's members, and waits for its commit or for the end of the leadership.
func (t *voterManager) change(what string, s quorum.Step, begin func() raft.IndexFuture) bool {
	if !t.r.inflight.begin() {
		return false
	}
	defer t.r.inflight.end()
	if err := begin().Error(); err != nil {
		t.c.log.Warn("raft's members could not be changed", "peer", s.ID, "change", what, "err", err)
		return false
	}
	t.c.log.Info("raft's members changed", "peer", s.ID, "change", what, "why", s.Why)
	return true
}

// entrustVoters sends the seal key to voters that have lost it.
func (t *voterManager) entrustVoters(ctx context.Context) {
	if t.c.identity == nil || t.c.identity.SealKey() == nil {
		return // another voter will send this node the key, see greetLeaders
	}
	for id := range t.c.voters() {
		if id == t.c.id || t.entrusted[id] || !t.c.live.alive(id) {
			continue
		}
		resp, err := t.c.helloTo(ctx, id)
		if err == nil && !resp.GetSealed() {
			err = t.c.entrust(ctx, id)
		}
		t.entrusted[id] = err == nil
	}
}
