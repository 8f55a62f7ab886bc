package antispoof

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/testnet"
)

func TestPrivateAddressesPassOnlyIfBillingAloneStartsTheCheck(t *testing.T) {
	f := apitest.New(t)
	for prefix, shared := range map[string]bool{"10.0.0.0/8": false, "fc00::/7": false, "10.90.0.0/24": true, "198.51.100.0/24": false} {
		f.Apply(fsm.Network{Prefix: netip.MustParsePrefix(prefix), Shared: shared}.Put())
	}
	public, other := netip.MustParsePrefix("203.0.113.7/32"), netip.MustParsePrefix("203.0.113.9/32")
	trusted := fsm.Assignment{Prefix: public, Source: fsm.SourceTrustedBilling, Use: fsm.UseAllowed}
	assigned := func(source string) []fsm.Assignment {
		return []fsm.Assignment{trusted, {Prefix: other, Source: source, Use: fsm.UseOnNIC}}
	}
	alone := []fsm.Assignment{trusted}
	for name, c := range map[string]struct {
		vm     fsm.VM
		onNIC  []netip.Addr
		passes bool
	}{
		"only billing":           {vm: fsm.VM{Assignments: alone}, passes: true},
		"and a lease":            {vm: fsm.VM{Assignments: assigned(fsm.SourceHypervisor)}, passes: true},
		"and a link-local range": {vm: fsm.VM{Assignments: alone, Declared: []netip.Prefix{netip.MustParsePrefix("fe80::/64")}}, passes: true},
		"and a declaration":      {vm: fsm.VM{Assignments: alone, Declared: []netip.Prefix{public}}},
		"and Neutron":            {vm: fsm.VM{Assignments: assigned("neutron")}},
		"and the NIC's address":  {vm: fsm.VM{Assignments: alone}, onNIC: []netip.Addr{other.Addr()}},
		"only a declaration":     {vm: fsm.VM{Declared: []netip.Prefix{public}}},
	} {
		c.vm.ID, c.vm.SourceGuard = "a", fsm.SourceOn
		guest := restrict.Guest{
			NICs: []fsm.NIC{{MAC: fsm.MAC{2}, Addresses: c.onNIC}}, Matches: []restrict.NICMatch{{Key: restrict.ByInterface}},
		}
		state := &restrict.State{View: f.View(), VMs: []*fsm.VM{&c.vm}}
		measures := decide(state)
		shared := sharePrivateSources(state, measures, nil)
		bound := bindings(&plan{Guests: map[string]restrict.Guest{"a": guest}, Measures: measures, Shared: shared})
		b := bound["a"]
		for address, want := range map[string]bool{
			"203.0.113.7": true, "10.1.2.3": c.passes, "10.90.1.1": c.passes, "fd00::7": c.passes,
			"203.0.113.8": false, "10.90.0.1": false, "198.51.100.1": false, "2001:db8::1": false,
		} {
			if b.allows(netip.MustParseAddr(address)) != want {
				t.Errorf("%s: %s passes: %t", name, address, !want)
			}
		}
		node := newAntiSpoofer(featuretest.Node(f, feature.Node{}))
		node.bound, node.histories = bound, map[string]*history{"a": {}}
		if why := node.Report(t.Context(), "a").Why; strings.Contains(why, "private") != c.passes {
			t.Errorf("%s: the node says %q", name, why)
		}
	}
}

func TestPrivateSourcesArriveUntilAnAddressIsDeclared(t *testing.T) {
	b := testnet.New(t)
	k := antiSpooferOf(t, b.Host.NS)
	k.add("vnet1", macOwn)
	own := netip.MustParsePrefix("203.0.113.7/32")
	trusted := fsm.Assignment{Prefix: own, Source: fsm.SourceTrustedBilling, Use: fsm.UseAllowed}
	k.state.Apply(fsm.AssignAddresses{ID: "vnet1", Source: trusted.Source, Assignments: []fsm.Assignment{trusted}})
	k.state.Apply(fsm.Network{Prefix: netip.MustParsePrefix("10.0.0.0/8")}.Put())
	from := func(source string) []byte {
		if target, advertises := strings.CutPrefix(source, "advertised "); advertises {
			message := append([]byte{136, 0, 0, 0, 0, 0, 0, 0}, netip.MustParseAddr(target).AsSlice()...)
			return frameOf(everybody, macOwn, ether6, inIP6(ownLinkLocal, "ff02::1", 58, message...)...)
		}
		if netip.MustParseAddr(source).Is6() {
			return frameOf(everybody, macOwn, ether6, inIP6(source, "fd07::5", 253, []byte("palisade")...)...)
		}
		return frameOf(everybody, macOwn, ether4, inIP4(source, "10.7.0.5", 253, []byte("palisade")...)...)
	}
	check := func(want map[string]bool) {
		t.Helper()
		k.sync()
		w, sent := newWireTap(t, b.Blocked, b.Innocent), map[string]uint32{}
		for source := range want {
			sent[source] = w.send(from(source))
		}
		got := w.arrived(w.send(from(own.Addr().String())))
		for source, n := range sent {
			if got[n] != want[source] {
				t.Errorf("from %s: arrived %t", source, got[n])
			}
		}
	}
	check(map[string]bool{"10.1.2.3": true, "10.90.0.1": true, "203.0.113.8": false})
	k.state.Apply(fsm.Network{Prefix: netip.MustParsePrefix("10.90.0.0/24"), Shared: true}.Put())
	check(map[string]bool{"10.1.2.3": true, "10.90.0.1": false})
	k.state.Apply(fsm.Network{Prefix: netip.MustParsePrefix("fc00::/7")}.Put())
	ofNode := []netip.Addr{netip.MustParseAddr("10.1.2.1"), netip.MustParseAddr("fd00::1")}
	k.state.Apply(fsm.PutNode{Node: fsm.Node{ID: "n1", Format: fsm.Format, Addresses: ofNode}})
	check(map[string]bool{"10.1.2.3": true, "10.1.2.1": false, "fd00::7": true, "fd00::1": false, "2001:db8::1": false})
	check(map[string]bool{"advertised fd00::7": true, "advertised fd00::1": false, "advertised 2001:db8::1": false})
	b.Host.NS.ReloadRuleset()
	k.state.Apply(fsm.DeclareVM{ID: "vnet1", Addresses: []netip.Prefix{own}})
	check(map[string]bool{"10.1.2.3": false})
}
