package enforce

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/palisade/palisade/fsm"
)

func TestABlockedVMsAssignedAddressIsNotDropped(t *testing.T) {
	address := netip.MustParsePrefix("203.0.113.50/32")
	f, c := newFleet(t), NewCompiler()
	for _, step := range []struct {
		op      fsm.Op
		dropped bool
	}{
		{seen("vm1", "n2", 1, nic(1, "vnet0")), false},
		{blockVM("vm1"), false},
		{fsm.AssignAddresses{ID: "vm1", Source: "neutron", Assignments: []fsm.Assignment{{Prefix: address, Use: fsm.UseOnNIC}}}, false},
		{fsm.DeclareVM{ID: "vm1", Addresses: []netip.Prefix{address}}, true},
		{fsm.OverruleAddresses{ID: "vm1", Overruled: []fsm.Overruled{{Prefix: address, Source: "neutron"}}}, false},
		{fsm.OverruleAddresses{ID: "vm1"}, true},
	} {
		f.must(step.op)
		v, events := f.next()
		c.Update(v, events, Local{})
		if got := slices.Collect(c.Elements()); slices.Contains(got, Element{Prefix: address}) != step.dropped {
			t.Errorf("after %+v: %v", step.op, got)
		}
	}
}
