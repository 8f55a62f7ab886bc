package cluster

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/logstore"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestNobodyIsTalkedOutOfVoting: a compromised non-voter tells the voters that they are no longer members of raft. It can't prove that
// without the seal key, so they go on voting.
func TestNobodyIsTalkedOutOfVoting(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 4).start().ready()
	voters := f.leader().c.voters()
	var nonVoter *node
	for _, n := range f.nodes {
		if !voters[n.id] {
			nonVoter = n
		}
	}
	f.leader().propose(declare("vm", "one"))
	for id := range voters {
		for _, lie := range []*peerpb.Membership{
			{Index: 1 << 40, Members: []string{nonVoter.id}},
			{Index: 1 << 41, Members: []string{nonVoter.id}, Proof: make([]byte, 32)},
			{Index: 1 << 42},
		} {
			hello := &peerpb.HelloRequest{Node: nonVoter.id, Membership: lie}
			if _, err := peer.Hello.Call(within(t, wait.Patience), nonVoter.c.rpc, id, hello); err != nil {
				t.Fatal(err)
			}
		}
	}
	for end := time.Now().Add(2 * f.nodes[0].c.timing.Election); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		for _, n := range f.nodes {
			if voters[n.id] && n.c.running.Load() == nil {
				t.Fatalf("%s has left raft", n.id)
			}
		}
	}
	f.leader().propose(declare("vm", "two"))
}

// failingOnce returns an error, once, when a node records that it no longer votes. Other writes succeed.
type failingOnce struct {
	raft.StableStore
	fails func() bool
	done  atomic.Bool
}

func (s *failingOnce) SetUint64(key []byte, value uint64) error {
	if string(key) == "palisade/follows" && value == 1 && s.fails() && !s.done.Swap(true) {
		return errors.New("a passing error")
	}
	return s.StableStore.SetUint64(key, value)
}

// TestUncommittedTailIsNeverFollowed: a node that leaves raft deletes the uncommitted entries of its log, because a non-voter applies
// every entry in its log. If an error occurs before the node has recorded that this is done, the node must stop, even if the error would
// not occur again.
func TestUncommittedTailIsNeverFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var leaving *node
		f, _ := treeFleet(t, 3, 1, func(w *memEnvironment, _ *Options) {
			w.wrap = func(d *logstore.Store) {
				d.Stable = &failingOnce{StableStore: d.Stable, fails: func() bool { return leaving != nil && w.id == leaving.id }}
			}
		})
		f.start().voting(3, anyNode)
		for _, n := range f.nodes {
			if n.votes() && !n.leads() {
				leaving = n
			}
		}
		f.leader().propose(fsm.Command{Actor: "test", Op: fsm.DrainNode{ID: leaving.id}})
		select {
		case err := <-leaving.ended:
			if err == nil || !strings.Contains(err.Error(), "a passing error") {
				t.Errorf("it ended with %v", err)
			}
		case <-time.After(time.Minute): // virtual
			t.Fatal("it goes on")
		}
		leaving.ended <- nil
		leaving.stop()
		f.stopVirtual()
	})
}
