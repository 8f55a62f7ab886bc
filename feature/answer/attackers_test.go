package answer

import (
	"log/slog"
	"net/netip"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testnet"
)

// TestSourcesAreDroppedForTheAttackedVMAlone: the attacker's address may be that of a proxy with visitors of all VMs. So the address still
// reaches the other VMs, and other addresses reach the attacked VM. The VM may be on a bridge or routed.
func TestSourcesAreDroppedForTheAttackedVMAlone(t *testing.T) {
	b := testnet.New(t)
	tables := nft.NewTables(nft.Options{NetNS: b.Host.NS.FD})
	t.Cleanup(func() { _ = tables.Close() })
	f := newFleet(t)
	a := newAttackers(feature.Node{ID: "n1", Log: slog.New(slog.DiscardHandler),
		Tables: feature.Tables{New: func(name string) feature.Table { return tables.Open(name) }}})
	nics := map[string][]fsm.NIC{
		"vm-1": {{Tap: "vnet1", Network: fsm.NetworkBridge}}, "vm-2": {{Tap: "vnet2", Network: fsm.NetworkBridge}}, "vm-3": {{Tap: "rt0",
			Network: fsm.NetworkRouted}},
	}
	reconcile := func() {
		t.Helper()
		s := feature.State{View: f.View(), Reset: true, CaughtUp: true, Local: enforce.Local{Reported: true, NICs: enforce.MapOf(nics)}}
		if err := a.Reconcile(t.Context(), s); err != nil {
			t.Fatal(err)
		}
	}
	for vm, attacked := range map[string]*testnet.Endpoint{"vm-1": b.Blocked, "vm-3": b.Routed} {
		v4, v6 := b.Outside.V4.String(), b.Outside.V6.String()
		if attacked == b.Routed { // whole networks
			v4, v6 = netip.PrefixFrom(b.Outside.V4, 28).Masked().String(), netip.PrefixFrom(b.Outside.V6, 64).Masked().String()
		}
		data := `{"vm":"` + vm + `","state":"acting","in_force":[{"kind":"sources","parameter":"` + v4 +
			`"},{"kind":"sources","parameter":"` + v6 + `"}]}`
		f.Apply(fsm.PutObject{Kind: objectAnswer, ID: "i1", Data: data})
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
	f.Apply(fsm.DeleteObject{Kind: objectAnswer, ID: "i1"})
	reconcile()
	b.Check(t, "after the end")
	if sets, err := a.table.Elements(t.Context()); err != nil || len(sets) != 0 || !a.Empty() {
		t.Errorf("the kernel still has %v, %v", sets, err)
	}
}

// TestWhereAttackersPass: a node names the VMs whose attackers it can't drop.
func TestWhereAttackersPass(t *testing.T) {
	f := newFleet(t)
	f.Apply(fsm.PutObject{Kind: objectAnswer, ID: "i1", Data: `{"vm":"vm-1","in_force":[{"kind":"sources","parameter":"192.0.2.9"}]}`})
	for _, network := range []string{fsm.NetworkBridge, fsm.NetworkMacvtap} {
		a := &attackers{nics: enforce.MapOf(map[string][]fsm.NIC{"vm-1": {{Tap: "t", Network: network}}})}
		var elements map[string]table.Elements
		elements, _, a.unable = a.wanted(f.View())
		if can := network == fsm.NetworkBridge; (len(elements) == 1) != can || (a.problem(time.Now()) == "") != can {
			t.Errorf("%s: %v, %q", network, elements, a.problem(time.Now()))
		}
	}
}
