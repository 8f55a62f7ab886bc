package response

import (
	"net/netip"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/testnet"
)

// TestSourcesAreDroppedForTheAttackedVMAlone: the attacker's address may be that of a proxy with visitors of all VMs. So the address still
// reaches the other VMs, and other addresses reach the attacked VM. The VM may be on a bridge or routed.
func TestSourcesAreDroppedForTheAttackedVMAlone(t *testing.T) {
	b := testnet.New(t)
	tables := nft.NewTables(nft.Options{NetNS: b.Host.NS.FD})
	t.Cleanup(func() { _ = tables.Close() })
	f := newFleet(t)
	a, kernel := newAttackers(), tables.Open("attackers")
	featuretest.Open(t, a, restrict.Options{Kernel: kernel})
	nics := map[string][]fsm.NIC{
		"vm-1": {{Tap: "vnet1", Network: fsm.NetworkBridge}}, "vm-2": {{Tap: "vnet2", Network: fsm.NetworkBridge}}, "vm-3": {{Tap: "rt0",
			Network: fsm.NetworkRouted}},
	}
	reconcile := func() {
		t.Helper()
		featuretest.Sync(t, a, featuretest.Current(f.View(), nics))
	}
	for vm, attacked := range map[string]*testnet.Endpoint{"vm-1": b.Blocked, "vm-3": b.Routed} {
		v4, v6 := b.Outside.V4.String(), b.Outside.V6.String()
		if attacked == b.Routed { // whole networks
			v4, v6 = netip.PrefixFrom(b.Outside.V4, 28).Masked().String(), netip.PrefixFrom(b.Outside.V6, 64).Masked().String()
		}
		data := `{"vm":"` + vm + `","state":"acting","in_force":[{"kind":"sources","parameter":"` + v4 +
			`"},{"kind":"sources","parameter":"` + v6 + `"}]}`
		f.Apply(fsm.PutObject{Kind: kindResponse.Name(), ID: "i1", Data: data})
		reconcile()
		const packets = 20
		var lost []*testnet.Flow
		for _, flow := range b.EveryPath() {
			flow.Send(packets)
			if flow.From == b.Outside && flow.To == attacked {
				lost = append(lost, flow)
				continue
			}
			flow.Arrived(t, packets)
		}
		for _, flow := range lost {
			if n := flow.To.Received(flow.ID); n != 0 {
				t.Errorf("%v: %d packets reach the attacked VM", flow, n)
			}
		}
		if d, err := a.Discarded(t.Context(), vm); err != nil || len(d) != 1 || d[0].Packets != 2*packets {
			t.Errorf("discarded: %+v, %v", d, err)
		}
	}
	f.Apply(fsm.DeleteObject{Kind: kindResponse.Name(), ID: "i1"})
	reconcile()
	b.Check(t, "after the end")
	if sets, err := kernel.Elements(t.Context()); err != nil || len(sets) != 0 || a.Status().Active {
		t.Errorf("the kernel still has %v, %v", sets, err)
	}
}

// TestWhereAttackersPass: a node names the VMs whose attackers it can't drop.
func TestWhereAttackersPass(t *testing.T) {
	f := newFleet(t)
	f.Apply(fsm.PutObject{Kind: kindResponse.Name(), ID: "i1", Data: `{"vm":"vm-1","in_force":[{"kind":"sources","parameter":"192.0.2.9"}]}`})
	tables, a := nft.NewTables(nft.Options{NetNS: testnet.NewNamespace(t).FD}), newAttackers()
	t.Cleanup(func() { _ = tables.Close() })
	featuretest.Open(t, a, restrict.Options{Kernel: tables.Open("attackers")})
	onVenet := fsm.NIC{Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.1")}}
	for _, nic := range []fsm.NIC{{Tap: "t", Network: fsm.NetworkBridge}, {Tap: "t", Network: fsm.NetworkHostdev}, onVenet} {
		featuretest.Sync(t, a, featuretest.Current(f.View(), map[string][]fsm.NIC{"vm-1": {nic}}))
		if problem := a.problem(time.Now()); (problem == "") != (nic.Network == fsm.NetworkBridge) {
			t.Errorf("%+v: %q", nic, problem)
		}
	}
}
