package guests

import (
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
)

func TestThePlatformOfANICIsStoredAfterTheUpgrade(t *testing.T) {
	b := newBench(t)
	b.state.Format = managedByFormat - 1
	b.apply(fsm.PutNode{Node: fsm.Node{ID: "n1", Format: managedByFormat - 1}})
	guest := vm("vm1", fsm.PhaseRunning)
	guest.NICs[0].ManagedBy = "openstack"
	decide := func() []fsm.Op { return newQuietObserver(b, []inventory.VM{guest}).decide(b.store.View(), time.Now()) }
	stores := func(want string) {
		t.Helper()
		for _, op := range decide() {
			b.apply(op)
		}
		if known, _ := b.store.View().VM("vm1"); known.NICs[0].ManagedBy != want || len(decide()) > 0 {
			t.Errorf("stored %+v, want %q; still proposed: %+v", known.NICs, want, decide())
		}
	}
	stores("")
	other := []fsm.NIC{{ManagedBy: "incus"}}
	b.apply(fsm.ObserveVM{ID: "vm2", Node: "n2", Phase: fsm.PhaseRunning, Epoch: 1, NICs: other}) // raises the format of the log
	stores("openstack")
}
