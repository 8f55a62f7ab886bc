package cluster

import (
	"fmt"
	"net"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// set changes the settings of the fleet.
func (f *fleet) set(change func(s *fsm.Settings)) {
	f.t.Helper()
	l := f.leader()
	s := l.store.View().Settings()
	change(&s)
	l.propose(fsm.Command{Actor: "test", Op: fsm.PutSettings{Settings: s}})
}

// voting waits until exactly n nodes vote, all of them permitted by may, and the other permitted nodes that are alive run as non-voters.
func (f *fleet) voting(n int, may func(n *node) bool) {
	f.t.Helper()
	f.await(fmt.Sprintf("%d voters", n), func() bool {
		for _, l := range f.nodes {
			if !l.alive() || !l.leads() || len(l.c.voters()) != n || len(l.c.running.Load().servers()) != n {
				continue
			}
			votes := l.c.voters()
			for _, m := range f.nodes {
				if votes[m.id] && !may(m) || may(m) && m.alive() && votes[m.id] == (m.c.nonVoter.Load() != nil) {
					return false
				}
			}
			return true
		}
		return false
	})
	f.voters = n
}

func anyNode(*node) bool { return true }

func other(than *node) func(*node) bool { return func(n *node) bool { return n != than } }

func TestVotersFollowTheSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := treeFleet(t, 3, 4, cutting(15, 5))
		f.start().voting(3, anyNode)
		for i := range 40 {
			f.nodes[i%7].propose(declare(fmt.Sprintf("vm%d", i), "one"))
		}
		time.Sleep(time.Minute) // virtual: the logs are cut
		for round, n := range []int{5, 3, 7, 1, 3} {
			f.set(func(s *fsm.Settings) { s.Voters = uint32(n) })
			f.voting(n, anyNode)
			f.ready()
			for i := range 10 {
				f.nodes[i%7].propose(declare(fmt.Sprintf("vm%d", i), strconv.Itoa(round)))
			}
			f.agree(f.leader().propose(declare("last", strconv.Itoa(round))).Index)
			for _, m := range f.nodes {
				f.await("everybody to know", func() bool { return len(m.c.voters()) == n })
			}
		}
		f.stopVirtual()
	})
}

// TestDeadVoterIsReplaced: a dead voter is replaced when the time in the settings has passed, and not earlier. When it comes back, it is a
// non-voter.
func TestDeadVoterIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, net := treeFleet(t, 3, 2)
		f.start().voting(3, anyNode)
		f.set(func(s *fsm.Settings) { s.ReplaceVoterAfter = time.Minute })
		for round := range 4 {
			var victim *node
			for id := range f.leader().c.voters() {
				if n := f.byID(id); !n.leads() || round == 2 {
					victim = n
				}
			}
			if round%2 == 0 {
				victim.crash()
			} else {
				net.cut(victim.id, true)
			}
			begin := time.Now()
			time.Sleep(50 * time.Second) // virtual
			if !f.leader().c.voters()[victim.id] {
				t.Errorf("round %d: replaced early", round)
			}
			f.leader().propose(declare("vm", strconv.Itoa(round)))
			f.voting(3, other(victim))
			if took := time.Since(begin); took < 55*time.Second || took > 75*time.Second {
				t.Errorf("round %d: a dead voter was replaced after %s", round, took)
			}
			last := f.leader().propose(declare("vm", fmt.Sprint("then ", round))).Index
			if round%2 == 0 {
				victim.start()
			} else {
				net.cut(victim.id, false)
			}
			f.await("it to follow", func() bool { return victim.c.nonVoter.Load() != nil })
			f.ready().agree(last)
			if round == 3 { // after a restart, it must load the state from its own disk, and get the latest entries, too
				victim.crash()
				victim.start()
				f.ready().agree(last)
			}
		}
		f.stopVirtual()
	})
}

// TestMuteVoterIsReplaced: a voter that raft does not reach is replaced, even if it is alive by gossip.
func TestMuteVoterIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, net := treeFleet(t, 3, 1)
		f.start().voting(3, anyNode)
		f.set(func(s *fsm.Settings) { s.ReplaceVoterAfter = time.Minute })
		var mute *node
		for id := range f.leader().c.voters() {
			if n := f.byID(id); !n.leads() {
				mute = n
			}
		}
		net.cut(mute.id, true)
		seen := make(chan struct{})
		go func() {
			for {
				select {
				case <-seen:
					return
				case <-time.After(100 * time.Millisecond): // virtual
				}
				for _, n := range f.nodes {
					n.c.heard.Note(mute.id)
				}
			}
		}()
		time.Sleep(50 * time.Second) // virtual
		f.voting(3, other(mute))
		close(seen)
		net.cut(mute.id, false)
		f.ready().agree(f.leader().propose(declare("vm", "one")).Index)
		f.stopVirtual()
	})
}

func (f *fleet) byID(id string) *node {
	for _, n := range f.nodes {
		if n.id == id {
			return n
		}
	}
	return nil
}

func TestDrainedNodesDontVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := treeFleet(t, 3, 1)
		f.start().voting(3, anyNode)
		for range 3 { // each round drains the leader
			l := f.leader()
			l.propose(fsm.Command{Actor: "test", Op: fsm.DrainNode{ID: l.id}})
			failed := make(chan error, 1)
			go func() { // writes go on; with a key they are retried through the change
				_, err := f.nodes[0].c.Propose(within(t, 20*time.Second),
					fsm.Command{Actor: "test", Key: l.id, Op: fsm.DeclareVM{ID: "vm", Owner: l.id}})
				failed <- err
			}()
			f.voting(3, other(l))
			if err := <-failed; err != nil {
				t.Errorf("a write while the leader was drained: %v", err)
			}
			f.ready().agree(f.leader().propose(declare("vm", l.id)).Index)
			f.leader().propose(fsm.Command{Actor: "test", Op: fsm.DrainNode{ID: l.id, Undo: true}})
		}
		f.stopVirtual()
	})
}

func TestRemoteNodesNeverVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := treeFleet(t, 3, 1)
		defer f.stopVirtual()
		f.start().voting(3, anyNode)
		mark := func(n *node, remote bool) {
			f.leader().propose(fsm.Command{Actor: "test", Op: fsm.MarkRemote{ID: n.id, Remote: remote}})
		}
		first := f.leader()
		mark(first, true)
		f.voting(3, other(first))

		f.set(func(s *fsm.Settings) { s.ReplaceVoterAfter = time.Minute })
		dead := f.followingVoters()[0]
		dead.crash()
		time.Sleep(3 * time.Minute)
		if f.leader().c.voters()[first.id] {
			t.Fatal("the remote node has replaced a dead voter")
		}
		dead.start()

		second := f.ready().leader()
		mark(second, true) // unlike a drained node, it leaves without a replacement
		f.voting(1, func(n *node) bool { return n != first && n != second })
		mark(first, false)
		f.voting(3, other(second))
		f.agree(second.propose(declare("vm", "one")).Index)
	})
}

// TestNoStepWithoutNeed: in a quiet fleet, the members of raft stay the same.
func TestNoStepWithoutNeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := treeFleet(t, 3, 3)
		f.start().voting(3, anyNode)
		time.Sleep(time.Minute) // virtual
		indexBefore := f.leader().c.members.Encode().GetIndex()
		f.nodes[0].crash()
		time.Sleep(4 * time.Minute) // virtual, less than ReplaceVoterAfter
		f.nodes[0].start()
		f.ready()
		time.Sleep(10 * time.Minute) // virtual
		if index := f.leader().c.members.Encode().GetIndex(); index != indexBefore {
			t.Errorf("raft's members changed at index %d; before the quiet time, their last change was at index %d", index, indexBefore)
		}
		f.stopVirtual()
	})
}

// deaf is a listener that closes every connection at once.
type deaf struct{ net.Listener }

func (d deaf) Accept() (net.Conn, error) {
	for {
		c, err := d.Listener.Accept()
		if err != nil {
			return nil, err
		}
		_ = c.Close()
	}
}

// TestANodeThatCantVoteKeepsRaftStill: a node is alive, but its port can't be reached. The other node that is to become a voter with it
// must not join and leave raft again and again because of that.
func TestANodeThatCantVoteKeepsRaftStill(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 3, func(id string, o *Options) {
		if id != "n3" {
			return
		}
		ln, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", o.Bind)
		if err != nil {
			t.Fatal(err)
		}
		o.Listen = deaf{ln}
	}).start()
	l := f.leader()
	f.await("the others to be alive", func() bool {
		alive := 0
		for _, m := range l.c.Members() {
			if m.Alive {
				alive++
			}
		}
		return alive == 3
	})
	since := time.Now()
	wait.Until(t, "raft has one member for 5 s", func() bool {
		if n := len(l.c.running.Load().servers()); n != 1 {
			since = time.Now()
		}
		return time.Since(since) >= 5*time.Second
	})
}
