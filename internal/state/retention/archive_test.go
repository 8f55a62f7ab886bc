package retention

import (
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestAFullArchiveDropsBlockedVMsLast(t *testing.T) {
	s := fsmtest.New(t)
	ids := []string{"a-blocked", "b-owned", "c-plain"} // the oldest first
	for _, id := range ids {
		s.Apply(fsm.ObserveVM{ID: id, Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1})
		s.Apply(fsm.ObserveVM{ID: id, Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 1})
	}
	s.Apply(fsm.AddBlock{Target: fsm.Target{VM: "a-blocked"}})
	s.Apply(fsm.DeclareVM{ID: "b-owned", Owner: "ann"})
	s.Apply(fsm.ArchiveVM{ID: "c-plain"})
	if early := Plan(s.View(), time.Now(), len(ids)); len(early) > 0 {
		t.Fatalf("before forget-vms-after: %v", early)
	}
	for capacity := len(ids); capacity >= 0; capacity-- {
		s.Apply(fsm.Batch{Ops: slices.Concat(Plan(s.View(), time.Now().Add(fsm.DefaultForgetVMsAfter), capacity)...), Atomic: true})
		var left []string
		for vm := range s.View().ArchivedVMs() {
			left = append(left, vm.ID)
		}
		if counted, _ := CountBlocks(s.View()); !slices.Equal(left, ids[:capacity]) || counted != 0 {
			t.Errorf("an archive of %d has %v, and %d blocks are counted", capacity, left, counted)
		}
	}
	if s.View().CountActive() != 0 {
		t.Error("a block has outlived its VM, and would hit the next one with that id")
	}
}
