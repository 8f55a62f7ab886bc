package cluster

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/fsm"
)

// slowRaftStart is the environment of a node that needs time to start raft, as with a busy disk.
type slowRaftStart struct {
	environment
	delay func()
}

func (e slowRaftStart) transport(c *Cluster) (raft.Transport, error) {
	e.delay()
	return e.environment.transport(c)
}

func delayRaftStart(nodes []*node, delay func(*node)) {
	for _, n := range nodes {
		usual := n.opts
		n.opts = func(n *node) (Options, environment) {
			o, env := usual(n)
			return o, slowRaftStart{env, func() { delay(n) }}
		}
	}
}

func TestANewVoterThatNeverStartsRaftIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := treeFleet(t, 3, 3)
		var armed atomic.Bool
		var stuck atomic.Pointer[node] // the first node that is chosen. Gossip still reaches it
		release := make(chan struct{})
		delayRaftStart(f.nodes, func(n *node) {
			if armed.Load() && stuck.CompareAndSwap(nil, n) {
				<-release
			}
		})
		f.start().voting(3, anyNode)
		f.ready()
		armed.Store(true)
		f.set(func(s *fsm.Settings) { s.Voters = 5 })
		f.await("a node is stuck", func() bool { return stuck.Load() != nil })
		f.voting(5, other(stuck.Load()))
		close(release)
		f.voting(5, anyNode)
		f.stopVirtual()
	})
}

func TestNodesThatStartRaftSlowlyBecomeVoters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := treeFleet(t, 3, 2)
		delayRaftStart(f.nodes[3:], func(*node) { time.Sleep(3 * time.Second) }) // virtual
		f.start().voting(3, anyNode)
		f.ready()
		leader := f.leader().c.running.Load()
		before := leader.raft.LastIndex()
		f.set(func(s *fsm.Settings) { s.Voters = 5 })
		f.voting(5, anyNode)
		changes := 0
		for index := before + 1; index <= leader.raft.LastIndex(); index++ {
			var entry raft.Log
			if leader.logs.GetLog(index, &entry) == nil && entry.Type == raft.LogConfiguration {
				changes++
			}
		}
		if changes != 4 {
			t.Errorf("raft's members have changed %d times, want twice for each new voter", changes)
		}
		f.stopVirtual()
	})
}
