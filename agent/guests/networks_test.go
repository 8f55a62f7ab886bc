package guests

import (
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
)

// TestAnInterfaceThatIsNotHere: if a guest runs with an interface that its node does not have, the network can't be enforced. That is not
// reported for a guest that has just arrived, or that has no interface of its own.
func TestAnInterfaceThatIsNotHere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newGateBed(t)
		var mu sync.Mutex
		here := map[string]string{"tap-old": fsm.NetworkBridge}
		b.observer.networks = func() map[string]string {
			mu.Lock()
			defer mu.Unlock()
			return maps.Clone(here)
		}
		close(b.bench.caughtUp)
		plug := func(id string, phase fsm.Phase, nic fsm.NIC) inventory.VM {
			v := vm(id, phase)
			v.NICs = []fsm.NIC{nic}
			return v
		}
		want := func(when string, networks map[string]string) {
			t.Helper()
			for id, network := range networks {
				known, ok := b.bench.store.View().VM(id)
				if !ok || known.NICs[0].Network != network {
					t.Errorf("%s: %s is %+v, want it on %q", when, id, known, network)
				}
				if local := b.bench.enforcer.Local().NICs.Get(id); len(local) != 1 || local[0].Network != network {
					t.Errorf("%s: the enforcer has %s with the interfaces %+v, want it on %q", when, id, local, network)
				}
			}
		}
		old := []inventory.VM{
			vm("old", fsm.PhaseRunning),
			vm("gone", fsm.PhaseRunning),
			plug("macvlan", fsm.PhaseRunning, fsm.NIC{MAC: fsm.MAC{2, 2}}),
			plug("passed", fsm.PhaseRunning, fsm.NIC{MAC: fsm.MAC{2, 3}, Network: fsm.NetworkHostdev}),
			plug("venet", fsm.PhaseRunning, fsm.NIC{}),
			{ID: "no-veth", Name: "no-veth", Kind: "openvz", Phase: fsm.PhaseRunning, NICs: []fsm.NIC{{}}},
		}
		settled := map[string]string{
			"old": fsm.NetworkBridge, "gone": fsm.NetworkUnknown, "macvlan": fsm.NetworkUnknown, "passed": fsm.NetworkHostdev, "venet": "",
			"no-veth": fsm.NetworkUnknown,
		}
		b.report(old...)
		want("when the agent starts", settled)

		starts, stays := vm("starts", fsm.PhaseRunning), plug("stays", fsm.PhaseRunning, fsm.NIC{MAC: fsm.MAC{2, 4}})
		incoming := vm("comes", fsm.PhaseIncoming)
		b.report(append(old, starts, stays, incoming)...)
		want("when guests come", settled)
		want("when guests come", map[string]string{"starts": "", "stays": "", "comes": ""})
		time.Sleep(plugTimeout / 2)
		mu.Lock()
		here["tap-starts"] = fsm.NetworkBridge
		mu.Unlock()
		b.observer.Relabel()
		synctest.Wait()
		want("when the tap appears", map[string]string{"starts": fsm.NetworkBridge, "stays": "", "comes": ""})
		time.Sleep(2 * plugTimeout)
		synctest.Wait()
		want("when no other has", map[string]string{"starts": fsm.NetworkBridge, "stays": fsm.NetworkUnknown, "comes": ""})

		mu.Lock()
		delete(here, "tap-old")
		mu.Unlock()
		b.observer.Relabel()
		synctest.Wait()
		want("when a tap vanishes", map[string]string{"old": ""})
		time.Sleep(2 * plugTimeout)
		synctest.Wait()
		want("when it does not come back", map[string]string{"old": fsm.NetworkUnknown})
	})
}
