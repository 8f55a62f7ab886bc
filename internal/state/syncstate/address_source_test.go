package syncstate

import (
	"net/netip"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestWhichAddressesDependOnBilling(t *testing.T) {
	prefix := netip.MustParsePrefix
	declared, reported, assigned := prefix("198.51.100.6/32"), prefix("198.51.100.7/32"), prefix("198.51.100.8/32")
	vm := &fsm.VM{ID: "web", Declared: []netip.Prefix{declared}, Assignments: []fsm.Assignment{
		{Prefix: reported, Source: fsm.SourceBilling, Use: fsm.UseOnNIC},
		{Prefix: assigned, Source: fsm.SourceHypervisor, Use: fsm.UseOnNIC},
	}}
	state := fsmtest.New(t)
	for _, reportsAddresses := range []bool{false, true} {
		if reportsAddresses {
			state.Apply(kindService.Put("s1", Service{ID: "1", State: Active, Addresses: "198.51.100.9"}, nil))
		}
		for p, want := range map[netip.Prefix]bool{declared: reportsAddresses, reported: true, assigned: false} {
			if DependsOnBilling(state.View(), vm, p) != want {
				t.Errorf("%s, while billing reports addresses (%t): want %t", p, reportsAddresses, want)
			}
		}
	}
}
