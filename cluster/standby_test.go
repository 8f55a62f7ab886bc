package cluster

import (
	"slices"
	"testing"

	"github.com/palisade/palisade/fsm"
)

func TestBothOfTwoNodesHaveTheSealKeyUnlessOneIsRemote(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 2).start().ready()
	f.awaitSealKey(0)
	f.commit(fsm.ReplaceSealKey{Generation: 1})
	f.awaitSealKey(1)
	standby := f.nodes[1-slices.Index(f.nodes, f.leader())].c
	f.await("the standby is up to date", func() bool { return standby.Status().CaughtUp })
	if standby.mayForget(t.Context(), standby.nonVoter.Load()) {
		t.Error("the standby would delete its seal key")
	}
	f.commit(fsm.MarkRemote{ID: standby.id, Remote: true})
	f.await("the remote node may delete its key", func() bool { return standby.mayForget(t.Context(), standby.nonVoter.Load()) })
}
