package guests

import (
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
)

func TestThePlatformOfANICIsStored(t *testing.T) {
	b := newBench(t)
	guest := vm("vm1", fsm.PhaseRunning)
	guest.NICs[0].ManagedBy = "openstack"
	decide := func() []fsm.Op { return newQuietObserver(b, []inventory.VM{guest}).decide(b.store.View(), time.Now()) }
	for _, op := range decide() {
		b.apply(op)
	}
	if known, _ := b.store.View().VM("vm1"); known.NICs[0].ManagedBy != "openstack" || len(decide()) > 0 {
		t.Errorf("stored %+v; still proposed: %+v", known.NICs, decide())
	}
}
