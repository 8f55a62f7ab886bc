package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/fsm"
)

// treeFleet is a fleet whose first nodes vote. The others are non-voters, called followers in these tests. They get the log as a stream
// from a voter or from another non-voter.
func treeFleet(t testing.TB, voters, followers int, tune ...func(w *memEnvironment, o *Options)) (*fleet, *memNet) {
	f, net := memFleet(t, voters+followers, append(tune, func(_ *memEnvironment, o *Options) {
		if o.seams.voters == fsm.DefaultVoters {
			o.seams.voters = 0 // the settings decide the number of voters
		}
	})...)
	f.voters = voters
	return f, net
}

// split returns the voters and the non-voters, once every node is one of them.
func (f *fleet) split() (voters, followers []*node) {
	f.t.Helper()
	f.ready()
	votes := f.leader().c.voters()
	f.await("the others to follow", func() bool {
		voters, followers = nil, nil
		for _, n := range f.nodes {
			switch {
			case votes[n.id]:
				voters = append(voters, n)
			case n.c.nonVoter.Load() != nil:
				followers = append(followers, n)
			}
		}
		return len(voters)+len(followers) == len(f.nodes)
	})
	return voters, followers
}

// serving limits how many non-voters each node sends the log to.
func serving(limit int) func(*memEnvironment, *Options) {
	return func(_ *memEnvironment, o *Options) { o.seams.fanOut = limit }
}

// cutting makes nodes shorten their logs early.
func cutting(threshold, trailing uint64) func(*memEnvironment, *Options) {
	return func(_ *memEnvironment, o *Options) {
		o.seams.raft = func(c *raft.Config) { c.SnapshotThreshold, c.TrailingLogs = threshold, trailing }
	}
}

func (n *node) path() []string {
	f := n.c.nonVoter.Load()
	if f == nil {
		return nil
	}
	k := f.Leader()
	if !k.Attached {
		return nil
	}
	return k.Path
}

func TestFollowersFormATree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := treeFleet(t, 3, 30, serving(3))
		f.start()
		_, followers := f.split()
		f.agree(followers[20].propose(declare("vm", "one")).Index)
		time.Sleep(5 * time.Minute) // virtual: all non-voters have had time to look for a better upstream
		byDepth, children := map[int]int{}, map[string]int{}
		for _, n := range followers {
			p := n.path()
			if len(p) == 0 || slices.Contains(p, n.id) {
				t.Fatalf("path of %s: %v", n.id, p)
			}
			byDepth[len(p)]++
			children[p[len(p)-1]]++
		}
		for id, n := range children {
			if n > 3 {
				t.Errorf("%s serves %d", id, n)
			}
		}
		// Each voter serves three non-voters, except the leader: it serves one, or those that it served before it was elected. Each non-voter
		// serves up to three.
		if byDepth[1] < 7 || byDepth[1] > 9 || byDepth[2] < 21 || byDepth[3] > 2 || byDepth[4] > 0 {
			t.Errorf("followers by depth: %v; %s leads in term %d", byDepth, f.leader().id, f.leader().c.Status().Term)
			for _, n := range f.nodes {
				t.Logf("%s has the path %v, and a free place %d levels below it", n.id, n.path(), n.c.streams.Room())
			}
		}
		for _, n := range followers {
			s := n.c.Status()
			if s.Leader != f.leader().id || !s.Quorum || !s.CaughtUp || s.Term != f.leader().c.Status().Term {
				t.Errorf("status of %s: %+v", n.id, s)
			}
		}
		f.stopVirtual()
	})
}

// TestFollowerIsWholeWithoutNetwork: a non-voter restores its complete state from its own disk, without a network.
func TestFollowerIsWholeWithoutNetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, net := treeFleet(t, 3, 1, cutting(10, 5))
		f.start()
		_, followers := f.split()
		n := followers[0]
		for i := range 40 {
			n.propose(declare(fmt.Sprintf("vm%d", i), "one"))
			if i == 20 {
				time.Sleep(time.Minute) // virtual: the node shortens its log
			}
		}
		want, index := n.store.View().Hash(), n.store.View().Index()
		if meta, err := n.c.opened.Load().Newest(); err != nil || meta == nil || meta.Index < 15 || len(meta.Configuration.Servers) != 3 {
			t.Errorf("its snapshot: %+v, %v", meta, err)
		}
		n.crash()
		net.cut(n.id, true)
		n.start()
		time.Sleep(10 * time.Second) // virtual
		if v := n.store.View(); v.Hash() != want || v.Index() != index {
			t.Errorf("without a network it is at index %d, it was at %d", v.Index(), index)
		}
		if s := n.c.Status(); s.Quorum || s.CaughtUp || s.Leader != "" {
			t.Errorf("without a network it says %+v", s)
		}
		if _, err := n.c.Propose(within(t, 10*time.Second), declare("vm", "two")); !errors.Is(err, fsm.ErrUnavailable) {
			t.Errorf("without a network: %v", err)
		}
		if _, err := n.c.ReadIndex(within(t, 10*time.Second)); !errors.Is(err, fsm.ErrUnavailable) {
			t.Errorf("without a network: %v", err)
		}
		net.cut(n.id, false)
		f.ready().agree(n.propose(declare("vm", "three")).Index)
		f.stopVirtual()
	})
}

func TestFollowerCatchesUpByLogAndBySnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := treeFleet(t, 3, 2, cutting(20, 5))
		f.start()
		_, followers := f.split()
		n := followers[1]
		for round, writes := range []int{3, 60, 1, 90} {
			n.crash()
			for i := range writes {
				f.leader().propose(declare(fmt.Sprintf("vm%d", i), strconv.Itoa(round)))
			}
			time.Sleep(2 * time.Minute) // virtual: the others shorten their logs
			last := f.leader().propose(declare("last", strconv.Itoa(round))).Index
			begin := time.Now()
			n.start()
			f.agree(last)
			if took := time.Since(begin); took > 2*time.Second {
				t.Errorf("round %d: it had the latest entry after %s", round, took)
			}
			f.ready()
		}
		// A node with an empty store catches up, too.
		n.crash()
		_, w := n.opts(n)
		*w.(*memEnvironment).store = *newMemStore()
		n.start()
		f.ready().agree(f.leader().store.View().Index())
		f.stopVirtual()
	})
}

// TestFollowerIsNeverCaughtUpEarly is TestCaughtUpIsNeverEarly for non-voters, some of which get the log from another non-voter.
func TestFollowerIsNeverCaughtUpEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, net := treeFleet(t, 3, 4, serving(1))
		f.start()
		_, followers := f.split()
		for round := range 12 {
			n := followers[round%4]
			f.leader().propose(declare("vm", "one"))
			var back func()
			if round%3 == 0 {
				n.crash()
				back = func() { n.start() }
			} else {
				net.cut(n.id, true)
				back = func() { net.cut(n.id, false) }
			}
			// The write comes just before the node returns, or long before, so the node's upstream may or may not have it.
			time.Sleep(time.Duration(round%5) * time.Second) // virtual
			last := f.leader().propose(declare("vm", strconv.Itoa(round))).Index
			time.Sleep(time.Duration(round%4) * 700 * time.Millisecond) // virtual
			away := round%5*1000+round%4*700 > 1300
			back()
			for s := n.status(); !s.CaughtUp || !s.Quorum; s = n.status() {
				time.Sleep(time.Millisecond) // virtual
			}
			if index := n.store.View().Index(); index < last && (away || round%3 == 0) {
				t.Errorf("round %d: it says that it is caught up at index %d, the fleet had committed %d", round, index, last)
			}
			f.ready()
		}
		f.stopVirtual()
	})
}

// TestInnerNodesOfTheTreeDie: nodes that followed a dead node find another upstream, lose nothing and apply nothing twice.
func TestInnerNodesOfTheTreeDie(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, net := treeFleet(t, 3, 24, serving(3))
		f.start()
		_, followers := f.split()
		for round := range 12 {
			counts := map[string]int{}
			for _, n := range followers {
				if p := n.path(); len(p) > 0 {
					counts[p[len(p)-1]]++
				}
			}
			var inner *node
			for _, n := range followers {
				if counts[n.id] > 0 && (inner == nil || counts[n.id] > counts[inner.id]) {
					inner = n
				}
			}
			heal := func() { inner.start() }
			if round%2 == 0 {
				inner.crash()
			} else { // the node falls silent, but its connections stay open
				net.cut(inner.id, true)
				heal = func() { net.cut(inner.id, false) }
			}
			last := uint64(0)
			for i := range 5 {
				last = f.leader().propose(declare(fmt.Sprintf("vm%d", i), strconv.Itoa(round))).Index
			}
			begin := time.Now()
			f.awaitApplied(last, inner)
			if took := time.Since(begin); took > 4*time.Second {
				t.Errorf("round %d: a node with %d followers died, and the next writes took %s to reach the others", round, counts[inner.id], took)
			}
			heal()
			f.ready().agree(last)
		}
		f.stopVirtual()
	})
}

// TestStuckFollowerHoldsUpNobody: a non-voter that reads nothing from its stream is disconnected in the end, and delays no other node.
func TestStuckFollowerHoldsUpNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := treeFleet(t, 3, 3)
		f.start()
		_, followers := f.split()
		slow := &stuckStream{ended: make(chan struct{})}
		src := followers[0]
		go func() {
			defer close(slow.ended)
			_ = src.c.onFollow(within(t, time.Minute), &peerpb.FollowUp{Node: "slow"}, slow)
		}()
		begin := time.Now()
		for i := range 300 {
			f.leader().propose(declare(fmt.Sprintf("vm%d", i), "one"))
		}
		f.agree(f.leader().store.View().Index())
		if took := time.Since(begin); took > time.Second {
			t.Errorf("with a slow follower 300 writes took %s everywhere", took)
		}
		<-slow.ended
		f.stopVirtual()
	})
}

// stuckStream accepts its first message and blocks on the next.
type stuckStream struct {
	sent  int
	ended chan struct{}
}

func (s *stuckStream) Send(*peerpb.FollowDown) error {
	if s.sent++; s.sent == 1 {
		return nil
	}
	time.Sleep(10 * time.Second)
	return errors.New("not taken")
}

func (s *stuckStream) Receive() (*peerpb.FollowUp, error) {
	<-s.ended
	return nil, errCut
}

// TestANodeWithoutAVoteCanMakeAnAdmin shows that whoever has stolen a non-voter can create an admin's token. Therefore
// docs/reference/security.md asks for more than retiring the node. Update that guide if the fleet ever refuses such a token.
func TestANodeWithoutAVoteCanMakeAnAdmin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := treeFleet(t, 1, 1)
		f.start()
		defer f.stop()
		_, others := f.split()
		if len(others) != 1 || others[0].c.identity != nil && others[0].c.identity.SealKey() != nil {
			t.Fatalf("%d nodes do not vote, or one has the key of the voters", len(others))
		}
		res := others[0].propose(fsm.Command{Actor: "user:ann", Op: fsm.CreateToken{Name: "mine", Scope: fsm.ScopeAdmin, Hash: [32]byte{1}}})
		if res.Err != nil {
			t.Fatal(res.Err)
		}
	})
}
