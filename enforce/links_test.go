package enforce

import (
	"slices"
	"testing"

	"github.com/palisade/palisade/fsm"
)

func TestWhichLinksIdentifyABlockedVM(t *testing.T) {
	const portTap = "tap0a1b2c3d-4e"
	port := fsm.NIC{MAC: hw(1), Tap: portTap, ManagedBy: "openstack"}
	plain := seen("vm1", "n2", 1, nic(1, "vnet0"))
	ends := func(id string, p fsm.Phase) fsm.Op { return fsm.ObserveVM{ID: id, Node: "n2", Phase: p, Epoch: 1} }
	here := func(id string, n fsm.NIC) Local { return Local{NICs: MapOf(map[string][]fsm.NIC{id: {n}})} }
	twin := seen("vm2", "n2", 1, nic(1, "vnet1"))
	for name, test := range map[string]struct {
		ops   []fsm.Op
		local Local
		want  []Element
	}{
		"a MAC from the hoster":   {ops: []fsm.Op{plain}, want: []Element{{MAC: hw(1)}}},
		"another VM has the MAC":  {ops: []fsm.Op{plain, twin}, local: here("vm1", nic(1, "vnet5")), want: []Element{{Tap: "vnet5"}}},
		"the other VM is deleted": {ops: []fsm.Op{plain, twin, ends("vm2", fsm.PhaseRemoved)}, want: []Element{{MAC: hw(1)}}},
		"this node's gateway":     {ops: []fsm.Op{plain}, local: Local{GatewayMACs: []fsm.MAC{hw(1)}}},
		"a VRRP gateway":          {ops: []fsm.Op{seen("vm1", "n2", 1, fsm.NIC{MAC: fsm.MAC{0, 0, 0x5e, 0, 1, 7}})}},
		"a port of Neutron":       {ops: []fsm.Op{seen("vm1", "n2", 1, port)}, want: []Element{{Tap: portTap}}},
		"a port before format 9":  {ops: []fsm.Op{seen("vm1", "n2", 1, nic(1, portTap))}, want: []Element{{Tap: portTap}}},
		"a stopped server":        {ops: []fsm.Op{seen("vm1", "n2", 1, port), ends("vm1", fsm.PhaseStopped)}, want: []Element{{Tap: portTap}}},
		"the port has a new VM":   {ops: []fsm.Op{seen("vm1", "n2", 1, port)}, local: here("vm2", port)},
	} {
		t.Run(name, func(t *testing.T) {
			f, c := newFleet(t), NewCompiler()
			for _, op := range append([]fsm.Op{fsm.DeclareVM{ID: "vm1"}, blockVM("vm1")}, test.ops...) {
				f.must(op)
				v, events := f.next()
				c.Update(v, events, Local{})
			}
			c.Update(f.store.View(), nil, test.local)
			if got := compact(slices.Collect(c.Elements())); !slices.Equal(got, test.want) {
				t.Errorf("elements %v, want %v", got, test.want)
			}
		})
	}
}

func TestProxmoxTapsAreBlockedInAdvanceWithinTheirScope(t *testing.T) {
	for _, test := range []struct{ id, kind, prefix, stem string }{
		{"pve-100", "kvm", "pve-", "tap100i"},
		{"pve-100", "lxc", "pve-", "veth100i"},
		{"pve-5d41402a-100", "kvm", "pve-", ""},
		{"pve-100", "kvm", "pve-5d41402a-", ""},
		{"100", "kvm", "", ""},
	} {
		f, c := newFleet(t), NewCompiler()
		f.must(fsm.ObserveVM{ID: test.id, Name: "web", Kind: test.kind, Node: "n2", Phase: fsm.PhaseStopped, Epoch: 1}, blockVM(test.id))
		c.Reset(f.store.View(), Local{Node: "n1", ProxmoxPrefix: test.prefix})
		needsAll := c.Contains(Element{Tap: test.stem + "0"}) && c.Contains(Element{Tap: test.stem + "31"})
		if test.stem == "" && c.Len() != 0 || test.stem != "" && !needsAll {
			t.Errorf("%+v: elements %v", test, slices.Collect(c.Elements()))
		}
	}
}

func TestAReinstalledProxmoxGuestFindsItsTapBlocked(t *testing.T) {
	f, c := newFleet(t), NewCompiler()
	f.must(seen("pve-100", "n2", 1, nic(1, "tap100i0")), blockVM("pve-100"))
	for _, op := range []fsm.Op{fsm.ObserveVM{ID: "pve-100", Node: "n2", Phase: fsm.PhaseRemoved, Epoch: 1}, fsm.ArchiveVM{ID: "pve-100"}} {
		f.must(op)
		v, events := f.next()
		c.Update(v, events, Local{ProxmoxPrefix: "pve-"})
	}
	if got := slices.Collect(c.Elements()); !slices.Equal(got, []Element{{Tap: "tap100i0"}}) {
		t.Errorf("elements %v", got)
	}
}
