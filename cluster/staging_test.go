package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/fsm"
)

// slowRaftStart is the environment of a node that needs some seconds to start raft, as with a busy disk.
type slowRaftStart struct{ environment }

func (e slowRaftStart) transport(c *Cluster) (raft.Transport, error) {
	time.Sleep(3 * time.Second) // virtual
	return e.environment.transport(c)
}

func TestNodesThatStartRaftSlowlyBecomeVoters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := treeFleet(t, 3, 2)
		for _, n := range f.nodes[3:] {
			usual := n.opts
			n.opts = func(n *node) (Options, environment) {
				o, env := usual(n)
				return o, slowRaftStart{env}
			}
		}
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
