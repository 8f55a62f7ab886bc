package owners

import (
	"net/netip"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/syncstate"
)

func TestADeclarationStaysOverruledWhileTheNextHolderIsOff(t *testing.T) {
	const address, other = "198.51.100.5/32", "198.51.100.6/32"
	prefix := netip.MustParsePrefix(address)
	report := func(b *bed, actor string, s syncstate.Service) {
		state := syncstate.Read(b.View(), actor, fsm.ReasonUnpaid)
		b.Apply(fsm.Batch{Ops: []fsm.Op{state.Claim(), state.PutService(s)}})
	}
	service := func(vm, state, addresses string) func(*bed) {
		return func(b *bed) {
			report(b, "user:shop", syncstate.Service{ID: "1", State: state, VM: vm, Addresses: addresses})
		}
	}
	declare := func(declared string) func(*bed) {
		return func(b *bed) {
			b.Apply(fsm.DeclareVM{ID: "old", Addresses: []netip.Prefix{netip.MustParsePrefix(declared)}})
		}
	}
	overrule := func(source string) func(*bed) {
		return func(b *bed) {
			b.Apply(fsm.OverruleAddresses{ID: "old", Overruled: []fsm.Overruled{{Prefix: prefix, Source: source, Taken: true}}})
		}
	}
	for name, c := range map[string]struct {
		change    func(*bed)
		overruled int
	}{
		"it is off":                  {func(*bed) {}, 1},
		"it runs":                    {func(b *bed) { b.assign("new", fsm.SourceBilling, fsm.UseOnNIC, address) }, 1},
		"its service has ended":      {service("new", syncstate.Ended, address), 0},
		"it has another address":     {service("new", syncstate.Active, other), 0},
		"its service has no VM":      {service("", syncstate.Active, address), 0},
		"only the old VM's list":     {service("old", syncstate.Active, address), 0},
		"the old VM has it again":    {func(b *bed) { b.assign("old", fsm.SourceBilling, fsm.UseOnNIC, address) }, 0},
		"it was never overruled":     {func(b *bed) { b.Apply(fsm.OverruleAddresses{ID: "old"}) }, 0},
		"a platform had overruled":   {overrule("neutron"), 0},
		"the declaration is removed": {declare(other), 0},
		"the token is deleted": {func(b *bed) {
			service("new", syncstate.Ended, address)(b)
			report(b, "token:deleted", syncstate.Service{ID: "1", State: syncstate.Active, VM: "new", Addresses: address})
		}, 0},
	} {
		b := newBed(t)
		b.Apply(fsm.Network{Prefix: netip.MustParsePrefix("198.51.100.0/24"), Shared: true, Ours: true}.Put())
		declare(address)(b)
		b.Apply(fsm.DeclareVM{ID: "new"})
		service("new", syncstate.Active, address)(b)
		overrule(fsm.SourceBilling)(b)
		c.change(b)
		old, _ := b.View().VM("old")
		if overruled, _ := newPlatforms(b.View()).overrule(old); len(overruled) != c.overruled {
			t.Errorf("%s: %v is overruled", name, overruled)
		}
	}
}
