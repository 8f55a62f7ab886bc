package cluster

import (
	"testing"
	"testing/synctest"
	"time"
)

// startSlowly starts a node that needs half a second for each batch of entries. On a voter that only holds for the replay at its start.
func (n *node) startSlowly() {
	n.create()
	n.c.applier.OnCommit(func(uint64, uint64) { time.Sleep(500 * time.Millisecond) }) // virtual
	go func() { n.ended <- n.c.Run(n.ctx) }()
}

// snapshotID returns the id of the node's newest snapshot after a quiet minute, "" if it has none.
func (n *node) snapshotID() string {
	n.t.Helper()
	time.Sleep(time.Minute) // virtual
	meta, err := n.c.opened.Load().Newest()
	if err != nil {
		n.t.Fatal(err)
	}
	if meta == nil {
		return ""
	}
	return meta.ID
}

// TestACostlyReplayIsFollowedByASnapshot: a node that is restarted often must not replay the same costly entries each time.
func TestACostlyReplayIsFollowedByASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := treeFleet(t, 3, 1)
		f.start()
		voters, nonVoters := f.split()
		index := f.leader().propose(declare("vm", "one")).Index
		f.agree(index)
		for _, n := range []*node{voters[0], nonVoters[0]} {
			if id := n.snapshotID(); id != "" {
				t.Errorf("%s has the snapshot %s after entries that cost nothing", n.id, id)
			}
			n.crash()
			n.startSlowly()
			first := n.snapshotID()
			if first == "" {
				t.Errorf("%s has no snapshot after a costly replay", n.id)
			}
			if id := n.snapshotID(); id != first {
				t.Errorf("%s wrote %s after %s, without a costly entry", n.id, id, first)
			}
			n.crash()
			n.start()
			f.ready().agree(index)
		}
		f.stopVirtual()
	})
}
