package fsm

import (
	"net/netip"
	"testing"
)

// TestRestriction tries all sorts of blocks on a fleet of four VMs: v1 has two addresses, v2 has one of them as well, v3 has the hardware
// address of v1, and v4 shares nothing.
func TestRestriction(t *testing.T) {
	mail := AddBlock{Target: Target{VM: "v1"},
		Terms: Terms{Kind: Ports, Direction: Out, Ports: []PortRange{{Protocol: 6, First: 25, Last: 25}}}}
	oneWay := func(d Direction) AddBlock { return AddBlock{Target: Target{VM: "v1"}, Terms: Terms{Direction: d}} }
	for name, c := range map[string]struct {
		blocks []Op
		want   map[string]RestrictionLevel // by id; VMs that are not restricted are absent
	}{
		"nothing": {nil, nil},
		"the VM":  {[]Op{onVM("v1")}, map[string]RestrictionLevel{"v1": CutOff, "v2": CutOff}},
		"its account": {[]Op{AddBlock{Target: Target{Account: "a"}}},
			map[string]RestrictionLevel{"v1": CutOff, "v2": CutOff}},
		"one address": {[]Op{onPrefix("203.0.113.5/32")}, map[string]RestrictionLevel{"v1": Restricted, "v2": CutOff}},
		"all addresses": {[]Op{onPrefix("203.0.113.0/24"), onPrefix("2001:db8::/64")},
			map[string]RestrictionLevel{"v1": CutOff, "v2": CutOff, "v3": CutOff}},
		"mail": {[]Op{mail}, map[string]RestrictionLevel{"v1": Restricted, "v2": Restricted}},
		"a gate": {[]Op{AddBlock{Target: Target{Account: "a"}, Terms: Terms{Kind: Gate}}},
			map[string]RestrictionLevel{"v1": Restricted, "v2": Restricted}},
		"one direction":  {[]Op{oneWay(Out)}, map[string]RestrictionLevel{"v1": Restricted, "v2": Restricted}},
		"each direction": {[]Op{oneWay(Out), oneWay(In)}, map[string]RestrictionLevel{"v1": CutOff, "v2": CutOff}},
		"one way, one address": {[]Op{oneWay(In), AddBlock{Target: Target{Prefix: prefix("203.0.113.5/32")}, Terms: Terms{Direction: Out}}},
			map[string]RestrictionLevel{"v1": Restricted, "v2": CutOff}},
		"the one with its NIC": {[]Op{onVM("v3")}, map[string]RestrictionLevel{"v3": CutOff}},
	} {
		t.Run(name, func(t *testing.T) {
			s := NewStore()
			log := newLog(s)
			nic := MAC{2, 0, 0, 0, 0, 1}
			log.ok(t, ObserveVM{ID: "v1", Node: "n1", Phase: PhaseRunning, Epoch: 1,
				NICs: []NIC{{MAC: nic, Addresses: []netip.Addr{addr("203.0.113.5"), addr("2001:db8::5")}}}})
			log.ok(t, ObserveVM{ID: "v2", Node: "n1", Phase: PhaseRunning, Epoch: 1,
				NICs: []NIC{{MAC: MAC{2, 0, 0, 0, 0, 2}, Addresses: []netip.Addr{addr("203.0.113.5")}}}})
			log.ok(t, ObserveVM{ID: "v3", Node: "n1", Phase: PhaseRunning, Epoch: 1,
				NICs: []NIC{{MAC: nic, Addresses: []netip.Addr{addr("203.0.113.7")}}}})
			log.ok(t, ObserveVM{ID: "v4", Node: "n1", Phase: PhaseRunning, Epoch: 1,
				NICs: []NIC{{MAC: MAC{2, 0, 0, 0, 0, 4}, Addresses: []netip.Addr{addr("198.51.100.4")}}}})
			log.ok(t, DeclareVM{ID: "v1", Owner: "a"})
			for _, op := range c.blocks {
				log.ok(t, op)
			}
			for vm := range s.View().VMs("") {
				want, restricted := c.want[vm.ID]
				if !restricted {
					want = Unrestricted
				}
				if got := s.View().Restriction(vm).Level; got != want {
					t.Errorf("%s is restricted: %s, want %s", vm.ID, got, want)
				}
			}
		})
	}
}
