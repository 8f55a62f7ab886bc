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

func TestATrustedAddressGetsOnlyThePage(t *testing.T) {
	address, local := netip.MustParsePrefix("203.0.113.50/32"), Local{PagePort: 8080}
	f, c := newFleet(t), NewCompiler()
	assign := func(source string, use fsm.AddressUse) fsm.Op {
		return fsm.AssignAddresses{ID: "vm1", Source: source, Assignments: []fsm.Assignment{{Prefix: address, Use: use}}}
	}
	for _, step := range []struct {
		op   fsm.Op
		page bool
	}{
		{seen("vm1", "n2", 1, nic(1, "vnet0")), false},
		{fsm.AddBlock{Target: fsm.Target{VM: "vm1"}, Terms: fsm.Terms{Kind: fsm.Redirect}, Reason: fsm.ReasonUnpaid}, false},
		{assign(fsm.SourceBilling, fsm.UseOnNIC), false},
		{assign(fsm.SourceTrustedBilling, fsm.UseAllowed), true},
		{fsm.AssignAddresses{ID: "vm1", Source: fsm.SourceTrustedBilling}, false},
	} {
		f.must(step.op)
		v, events := f.next()
		c.Update(v, events, local)
		var want []Element
		if step.page {
			want = []Element{{Prefix: address, Treatment: Terms{Kind: Page, Port: local.PagePort}.Treatment()}}
		}
		got := slices.DeleteFunc(slices.Collect(c.Elements()), func(e Element) bool { return e.Prefix != address })
		verdict := func(port uint16) fsm.Verdict {
			return Explain(v, local, fsm.Packet{Dst: address.Addr(), Protocol: protocolTCP, DstPort: port}).Verdict
		}
		if !slices.Equal(got, want) || (verdict(portHTTP) == fsm.VerdictRedirect) != step.page || verdict(22) != fsm.VerdictPass {
			t.Errorf("after %+v: %v; HTTP: %s, SSH: %s", step.op, got, verdict(portHTTP), verdict(22))
		}
	}
}
