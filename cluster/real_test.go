package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/cluster/logstore"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/wait"
)

func TestFormAndProposeAnywhere(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 3).start().ready()
	var last uint64
	for i, n := range f.nodes {
		id := fmt.Sprintf("vm%d", i)
		res := n.propose(declare(id, "alice"))
		if res.VM == nil || res.VM.ID != id || res.VM.Owner != "alice" || res.Index == 0 {
			t.Errorf("result on %s: %+v", n.id, res)
		}
		if owner(n.store, id) != "alice" {
			t.Errorf("%s does not see its own write", n.id)
		}
		last = res.Index
	}
	f.agree(last)
	for _, n := range f.nodes {
		f.await(n.id+" says that it has caught up", func() bool { return n.c.Status().CaughtUp }) // its state has the entry a moment earlier
		s := n.c.Status()
		if s.Node != n.id || s.Leader != f.leader().id || !s.Quorum || !s.CaughtUp || s.Term == 0 || s.Applied != last {
			t.Errorf("status of %s: %+v", n.id, s)
		}
		select {
		case <-n.c.Ready():
		case <-time.After(wait.Patience):
			t.Errorf("%s is not ready", n.id)
		}
	}
	f.await("all peers alive by gossip", func() bool {
		for _, n := range f.nodes {
			for _, m := range n.c.Members() {
				if !m.Self && !n.c.gossip.Alive(m.ID) || m.LastHeard.IsZero() {
					return false
				}
			}
		}
		return true
	})

	// A refusal by the state machine is returned in the same form by the leader and by a follower.
	for _, n := range f.nodes {
		res, err := n.c.Propose(within(t, wait.Patience), fsm.Command{Key: "on " + n.id, Op: fsm.LiftBlock{ID: "b999"}})
		if err != nil || res.Err == nil || res.Err.Code != fsm.CodeNotFound {
			t.Errorf("refusal on %s: %+v, %v", n.id, res, err)
		}
	}
	// A command that can't be encoded never leaves the node.
	_, err := f.follower().c.Propose(within(t, wait.Patience), fsm.Command{})
	if err == nil || errors.Is(err, fsm.ErrUnknown) || errors.Is(err, fsm.ErrUnavailable) {
		t.Errorf("a command without an op: %v", err)
	}
}

func TestAskReachesEveryNode(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 3, func(id string, o *Options) {
		o.Answer = func(ctx context.Context, q fsm.Query) (fsm.Report, error) {
			if q.WaitIndex == 99 {
				<-ctx.Done() // never enforced: the report comes when the time is over
				return fsm.Report{Node: id, Problem: "waiting"}, nil
			}
			at := time.Unix(12, 34).UTC()
			return fsm.Report{Node: id, At: at, Enforced: q.WaitIndex, Hash: "ab", Version: "v", Blocks: map[string]fsm.BlockReport{
				q.Blocks[0]: {Enforced: true, Index: 7, At: at, Packets: 3, Bytes: 4},
			}}, nil
		}
	}).start().ready()
	for _, from := range f.nodes {
		for _, to := range f.nodes {
			rep, err := from.c.Ask(within(t, wait.Patience), to.id, fsm.Query{WaitIndex: 5, Blocks: []string{"b1"}})
			b := rep.Blocks["b1"]
			if err != nil || rep.Node != to.id || rep.Enforced != 5 || !rep.At.Equal(time.Unix(12, 34)) || !b.Enforced || b.Packets != 3 ||
				b.Bytes != 4 || b.Index != 7 {
				t.Errorf("%s asked %s: %+v, %v", from.id, to.id, rep, err)
			}
			if from != f.nodes[0] {
				continue
			}
			// A tenth of the time is reserved for sending the answer back. A busy machine may need more than that once.
			f.await(to.id+" to answer what it knows when the time is up", func() bool {
				rep, err := from.c.Ask(within(t, 600*time.Millisecond), to.id, fsm.Query{WaitIndex: 99})
				if err != nil && !errors.Is(err, context.DeadlineExceeded) {
					t.Fatalf("%s asked %s for what never comes: %v", from.id, to.id, err)
				}
				return err == nil && rep.Problem == "waiting"
			})
		}
	}
	if _, err := f.nodes[0].c.Ask(within(t, wait.Patience), "n9", fsm.Query{}); err == nil {
		t.Error("an unknown node answered")
	}
	f.nodes[2].crash()
	ctx := within(t, wait.Patience)
	if _, err := f.nodes[0].c.Ask(ctx, "n3", fsm.Query{WaitIndex: 1, Blocks: []string{"b1"}}); err == nil || ctx.Err() != nil {
		t.Errorf("Ask of a dead node returned %v, want an error before the deadline; the context's error is %v", err, ctx.Err())
	}
}

func TestCrashedNodeCatchesUpByLogAndBySnapshot(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 3, func(_ string, o *Options) {
		o.seams.raft = func(c *raft.Config) { c.TrailingLogs = 10 }
	}).start().ready()
	away := f.follower()
	away.propose(declare("vm", "one"))
	away.crash()
	f.leader().propose(declare("vm", "two"))
	away.start()
	f.ready()
	if got := owner(away.store, "vm"); got != "two" {
		t.Errorf("after catching up by log: %q", got)
	}

	away.crash()
	var last uint64
	for i := range 40 {
		last = f.leader().propose(declare(fmt.Sprintf("vm%d", i), "three")).Index
	}
	for _, n := range f.nodes {
		if n.alive() {
			if err := n.c.running.Load().raft.Snapshot().Error(); err != nil {
				t.Fatal(err)
			}
			if first, err := n.c.running.Load().disk.Logs.FirstIndex(); err != nil || first < 20 {
				t.Fatalf("the log of %s begins at %d, %v: it was not compacted", n.id, first, err)
			}
		}
	}
	away.start()
	f.ready().agree(last)
	if got := owner(away.store, "vm39"); got != "three" {
		t.Errorf("after catching up by snapshot: %q", got)
	}
	// The entries in the node's old log may never have been committed. Raft deletes them after it has restored the snapshot.
	f.await("the log from before the snapshot to go", func() bool {
		first, err := away.c.running.Load().disk.Logs.FirstIndex()
		return err == nil && (first == 0 || first >= 20)
	})
	// All nodes start again from their own disks.
	for _, n := range f.nodes {
		n.crash()
	}
	f.start().ready().agree(last)
	f.follower().propose(declare("vm", "four"))
}

func TestSlowWipedNodeDoesNotVoteUntilItIsFilled(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 3).start().ready()
	a, b, wiped := f.leader(), f.follower(), (*node)(nil)
	for _, n := range f.nodes {
		if n != a && n != b {
			wiped = n
		}
	}
	a.propose(declare("vm", "one"))
	// The write is on a and on the node whose store is deleted; b lacks it. With the vote of that node, b could become the leader, and the
	// acknowledged write would be lost.
	b.crash()
	a.propose(declare("vm", "two"))
	a.crash()
	wiped.crash()
	wiped.wipe()
	b.start()
	wiped.start()
	f.await("the wiped node to run", func() bool { return wiped.c.nonVoter.Load() != nil })
	for deadline := time.Now().Add(4 * time.Second); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		if b.leads() || wiped.leads() {
			t.Fatal("a leader without the acknowledged write was elected")
		}
	}
	if _, err := b.c.Propose(within(t, time.Second), declare("vm", "no")); !errors.Is(err, fsm.ErrUnavailable) {
		t.Errorf("Propose: %v", err)
	}
	// The gate stays shut after a restart.
	wiped.crash()
	wiped.start()
	a.start()
	f.ready()
	for _, n := range f.nodes {
		if got := owner(n.store, "vm"); got != "two" {
			t.Errorf("%s has %q, acknowledged was two", n.id, got)
		}
	}
	f.await("the filled node to vote again", wiped.votes)
	a.crash()
	f.leader()
	f.ready()
	wiped.propose(declare("vm", "three"))
	wiped.crash()
	wiped.start()
	f.ready()
	if !wiped.votes() {
		t.Error("the gate came back")
	}
}

func TestRolledBackStoreDoesNotVote(t *testing.T) {
	t.Parallel()
	var known uint64
	f := realFleet(t, 3, func(id string, o *Options) {
		if id == "n2" {
			o.KnownIndex = func() uint64 { return known }
		}
	}).start().ready()
	n := f.nodes[1]
	known = f.leader().propose(declare("vm", "one")).Index + 1000 // the kernel has a higher log index than the store
	n.crash()
	n.start()
	f.await("n2 to run", func() bool { return n.c.running.Load() != nil })
	f.ready()
	f.await("the gate to open once the leader was heard", n.votes)

}

func TestGossipNoticesDeathAndSpreadsSightings(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 3).start().ready()
	aliveEverywhere := func(id string, want bool) func() bool {
		return func() bool {
			for _, n := range f.nodes {
				if !n.alive() {
					continue
				}
				for _, m := range n.c.Members() {
					if m.ID == id && (m.Alive != want || n.c.gossip.Alive(id) != want) {
						return false
					}
				}
			}
			return true
		}
	}
	for _, id := range []string{"n1", "n2", "n3"} {
		f.await(id+" to be alive", aliveEverywhere(id, true))
	}
	s := fsm.Sighting{VM: "vm", Name: "web", Node: "n1", Phase: fsm.PhaseIncoming, Epoch: 4, At: time.Unix(5, 6).UTC()}
	f.nodes[0].c.Announce(s)
	for _, n := range f.nodes[1:] {
		select {
		case got := <-n.sightings:
			if got != s {
				t.Errorf("%s was told %+v", n.id, got)
			}
		case <-time.After(wait.Patience):
			t.Fatalf("%s was told nothing", n.id)
		}
	}
	f.nodes[2].crash()
	f.await("the death to be noticed", aliveEverywhere("n3", false))
	f.nodes[2].start()
	f.await("n3 to be alive again", aliveEverywhere("n3", true))
	for _, n := range f.nodes {
		if len(n.sightings) > 0 {
			t.Errorf("%s was told again: %+v", n.id, <-n.sightings)
		}
	}
}

//test:norace it would take too long with the race detector
func TestDamagedStoreIsNamed(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 1, func(_ string, o *Options) {
		o.seams.raft = func(c *raft.Config) { c.TrailingLogs = 5 }
	}).start().ready()
	n := f.nodes[0]
	for i := range 200 {
		n.propose(declare(fmt.Sprintf("vm%d", i), strings.Repeat("damage me ", 20)))
	}
	n.crash()
	db := filepath.Join(n.dir(), "raft.db")
	intact, err := os.ReadFile(db)
	if err != nil {
		t.Fatal(err)
	}
	open := func() error {
		d, err := logstore.OpenStopped(n.dir(), logger(t))
		if err == nil {
			for i := uint64(1); err == nil && i <= 203; i++ {
				if err = d.Logs.GetLog(i, &raft.Log{}); errors.Is(err, raft.ErrLogNotFound) {
					err = nil
				}
			}
			err = errors.Join(err, d.Close())
		}
		return err
	}
	if err := open(); err != nil {
		t.Fatalf("intact: %v", err)
	}
	for name, content := range map[string][]byte{
		"garbage":   []byte(strings.Repeat("garbage", 9000)),
		"truncated": intact[:len(intact)/3],
	} {
		if err := os.WriteFile(db, content, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := open(); err == nil || !strings.Contains(err.Error(), n.dir()) {
			t.Errorf("%s: the error %v does not name the store", name, err)
		}
	}
	// Without its log, a store has lost its votes. A log that begins after its snapshot has lost entries.
	if err := os.WriteFile(db, intact, 0o600); err != nil {
		t.Fatal(err)
	}
	n.start()
	f.ready()
	if err := n.c.running.Load().raft.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	n.crash()
	snaps := filepath.Join(n.dir(), "snapshots")
	if err := os.Rename(snaps, snaps+".away"); err != nil {
		t.Fatal(err)
	}
	if err := open(); err == nil || !strings.Contains(err.Error(), "begins at entry") {
		t.Errorf("a log without its snapshot: %v", err)
	}
	if err := os.RemoveAll(snaps); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(snaps+".away", snaps); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(db, db+".away"); err != nil {
		t.Fatal(err)
	}
	if err := open(); err == nil || !strings.Contains(err.Error(), "votes") {
		t.Errorf("a snapshot without its log: %v", err)
	}
	if err := os.Remove(db); err != nil && !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err)
	}
	if err := os.Rename(db+".away", db); err != nil {
		t.Fatal(err)
	}
	if err := open(); err != nil {
		t.Errorf("restored: %v", err)
	}
	// The store of another node is refused.
	other := newNode(t, "n7", func(*node) (Options, environment) {
		o, _ := n.opts(n)
		o.ID, o.GossipBind = "n7", ""
		return o, &realEnvironment{}
	})
	other.start()
	if err := <-other.ended; err == nil || !strings.Contains(err.Error(), `belongs to node "n1"`) {
		t.Errorf("another node's store: %v", err)
	}
}
