package gate

import (
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// is checks whether the gate of vm-1 is closed in the kernel.
func (b *bed) is(closed bool, when string) {
	b.t.Helper()
	if got := len(b.closed()) > 0; got != closed {
		b.t.Errorf("%s, the gate is closed: %v", when, got)
	}
}

// TestAGateClosesWithoutQuorum: the node then starts an agreed block by its own clock, and no event of the state announces the start.
func TestAGateClosesWithoutQuorum(t *testing.T) {
	b := newBed(t)
	block := b.apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Terms: fsm.Terms{Kind: fsm.Gate}, StartsAt: time.Now().Add(time.Hour)}).Block
	b.reconcile()
	b.is(false, "before its start")
	state := featuretest.Current(b.store.View(), b.nics)
	state.Reset, state.Local.Started = false, map[string]struct{}{block.ID: {}}
	featuretest.Sync(t, b.gates, state)
	b.now = b.now.Add(learnTime)
	featuretest.Sync(t, b.gates, state)
	b.is(true, "after its start")
}

// TestAGateLearnsTheClientsOfAnArrivingVM: the VM's interface is on the new node long before the VM runs there, and sends nothing until
// then. While the gate is open to learn, it has no receipt.
func TestAGateLearnsTheClientsOfAnArrivingVM(t *testing.T) {
	b := newBed(t)
	b.apply(fsm.ObserveVM{ID: "vm-1", NICs: b.nics["vm-1"], Node: "n2", Phase: fsm.PhaseRunning, Epoch: 2})
	b.apply(fsm.ObserveVM{ID: "vm-1", NICs: b.nics["vm-1"], Node: "n1", Phase: fsm.PhaseIncoming, Epoch: 3})
	b.apply(fsm.DeclareVM{ID: "vm-1", Owner: "ann"})
	block := b.apply(fsm.AddBlock{Target: fsm.Target{Account: "ann"}, Terms: fsm.Terms{Kind: fsm.Gate}}).Block
	b.reconcile()
	b.is(false, "before the VM runs here")
	b.apply(fsm.ObserveVM{ID: "vm-1", NICs: b.nics["vm-1"], Node: "n1", Phase: fsm.PhaseRunning, Epoch: 3})
	for _, learned := range []bool{false, true} {
		b.sync()
		b.is(learned, "after the VM has arrived")
		receipt := fsm.BlockReport{Enforced: true}
		if b.Receipt(t.Context(), block, &receipt); receipt.Enforced != learned {
			t.Errorf("connections are learned: %v, and the receipt is %+v", learned, receipt)
		}
		b.now = b.now.Add(learnTime)
	}
}

// TestAGateClosesForAVMThatStartsWithoutQuorum: the state still has the VM on the node that has failed.
func TestAGateClosesForAVMThatStartsWithoutQuorum(t *testing.T) {
	b := newBed(t)
	b.apply(fsm.ObserveVM{ID: "vm-1", NICs: b.nics["vm-1"], Node: "n2", Phase: fsm.PhaseRunning, Epoch: 2})
	b.apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Terms: fsm.Terms{Kind: fsm.Gate}})
	b.reconcile()
	b.is(true, "after it has learned")
}
