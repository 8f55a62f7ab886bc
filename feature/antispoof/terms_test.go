package antispoof

import (
	"net/netip"
	"reflect"
	"testing"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
)

func TestTermsWithAssignments(t *testing.T) {
	host := func(n byte) netip.Prefix { return netip.PrefixFrom(netip.AddrFrom4([4]byte{203, 0, 113, n}), 32) }
	got := termsOf(&fsm.VM{
		Declared:  []netip.Prefix{host(1), host(2)},
		Overruled: []fsm.Overruled{{Prefix: host(1), Source: "neutron", Taken: true}, {Prefix: host(2), Source: "neutron"}},
		Assignments: []fsm.Assignment{
			{Prefix: host(3), Source: "neutron", Use: fsm.UseTranslated},
			{Prefix: host(4), Source: "neutron", Use: fsm.UseAllowed},
			{Prefix: host(5), Source: fsm.SourceHypervisor, Use: fsm.UseOnNIC},
		},
	})
	if want := (terms{Prefixes: []netip.Prefix{host(4), host(2)}, Extra: []netip.Prefix{host(5)}}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestReportedAddressesNeitherStartNorNarrowTheCheck(t *testing.T) {
	declared, reported := netip.MustParsePrefix("203.0.113.1/32"), netip.MustParsePrefix("203.0.113.2/32")
	got := termsOf(&fsm.VM{
		Declared:    []netip.Prefix{declared},
		Overruled:   []fsm.Overruled{{Prefix: declared, Source: fsm.SourceBilling, Taken: true}},
		Assignments: []fsm.Assignment{{Prefix: reported, Source: fsm.SourceBilling, Use: fsm.UseOnNIC}},
	})
	if want := (terms{Prefixes: []netip.Prefix{declared}, Extra: []netip.Prefix{reported}}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestOnlyTrustedAddressesOfBillingStartTheCheck(t *testing.T) {
	address := netip.MustParsePrefix("203.0.113.7/32")
	vm := &fsm.VM{Assignments: []fsm.Assignment{{Prefix: address, Source: fsm.SourceBilling, Use: fsm.UseOnNIC}}}
	nic := restrict.NICMatch{Key: restrict.ByInterface}
	p := &plan{Guests: map[string]restrict.Guest{"a": {NICs: []fsm.NIC{{MAC: fsm.MAC{2}}}, Matches: []restrict.NICMatch{nic}}}}
	for _, trusted := range []bool{false, true} {
		if trusted {
			vm.Assignments = append(vm.Assignments, fsm.Assignment{Prefix: address, Source: fsm.SourceTrustedBilling, Use: fsm.UseAllowed})
		}
		b := bind(p, &measure{VM: "a", Terms: termsOf(vm)})
		node := &antiSpoofer{bound: map[string]binding{"a": b}, histories: map[string]*history{"a": {}}}
		overview := node.overview(t.Context(), struct{}{})
		if !b.allows(address.Addr()) || b.allows(address.Addr().Next()) == trusted ||
			overview.Checked != 1 || (overview.OnlyMAC == 0) != trusted {
			t.Errorf("trusted %t: it allows %v, and the overview is %+v", trusted, b.prefixes, overview)
		}
	}
}
