package customer

import (
	"testing"

	"github.com/palisade/palisade/fsm"
)

func TestThePageShowsTheBlockOfAnAbsentVM(t *testing.T) {
	b := newBed(t)
	b.give("shelved-vm", "alice", "192.0.2.7")
	b.give("unblocked-vm", "alice", "192.0.2.8")
	b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "shelved-vm"}, Reason: fsm.ReasonAbuse, PublicNote: "see ticket 17"})
	for _, vm := range []string{"shelved-vm", "unblocked-vm"} {
		b.Apply(fsm.ObserveVM{ID: vm, Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 1})
	}
	b.shows("alice", "shelved-vm", "see ticket 17", "!unblocked-vm")
	b.Apply(fsm.ForgetVM{ID: "shelved-vm"})
	b.shows("alice", "!shelved-vm", "!see ticket 17")
}
