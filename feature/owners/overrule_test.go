package owners

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/tenancy"
)

func (b *bed) assign(vm, source string, use fsm.AddressUse, prefix string) {
	b.Apply(fsm.AssignAddresses{ID: vm, Source: source, Assignments: []fsm.Assignment{{Prefix: netip.MustParsePrefix(prefix), Use: use}}})
}

func TestAPlatformOverrulesADeclaration(t *testing.T) {
	const inPool, outside = "203.0.113.5/32", "198.51.100.5/32"
	for name, test := range map[string]struct {
		declared                 string
		holder, source, assigned string
		use                      fsm.AddressUse
		inUse, conflict          string
	}{
		"they agree":            {inPool, "old", "neutron", inPool, fsm.UseTranslated, "[]", ""},
		"it was reassigned":     {inPool, "new", "neutron", inPool, fsm.UseTranslated, "[]", "VM new"},
		"it was released":       {inPool, "new", "neutron", outside, fsm.UseOnNIC, "[]", "no VM"},
		"a tenant claims it":    {outside, "new", "neutron", outside, fsm.UseAllowed, "[198.51.100.5/32]", ""},
		"its hypervisor agrees": {outside, "old", "hypervisor", outside, fsm.UseOnNIC, "[198.51.100.5/32]", ""},
		"a wide filter":         {outside, "new", "hypervisor", "198.51.100.0/24", fsm.UseOnNIC, "[198.51.100.5/32]", ""},
		"its service agrees":    {outside, "old", "billing", outside, fsm.UseOnNIC, "[198.51.100.5/32]", ""},
		"another service":       {outside, "new", "billing", outside, fsm.UseOnNIC, "[]", "VM new"},
		"a mistyped prefix":     {outside, "new", "billing", "198.51.100.0/24", fsm.UseOnNIC, "[198.51.100.5/32]", ""},
		"a part of it":          {"198.51.100.4/30", "new", "hypervisor", outside, fsm.UseOnNIC, "[198.51.100.4/32 198.51.100.6/31]", "VM new"},
	} {
		b := newBed(t)
		pool := netip.MustParsePrefix("203.0.113.0/24")
		b.Apply(shared.PlatformPrefixes.Put("p", shared.PlatformPrefix{Prefix: pool, Source: "neutron", Pools: []netip.Prefix{pool}}, nil))
		b.Apply(fsm.DeclareVM{ID: "old", Addresses: []netip.Prefix{netip.MustParsePrefix(test.declared)}})
		b.Apply(fsm.DeclareVM{ID: "new"})
		b.assign(test.holder, test.source, test.use, test.assigned)
		o := &overruler{node: &b.recorder("n1").node}
		if _, err := o.round(t.Context()); err != nil {
			t.Fatal(err)
		}
		old, _ := b.View().VM("old")
		_, conflict, _ := strings.Cut(o.problem(time.Now()), "assigns it to ")
		if dropped := fmt.Sprint(b.View().ExclusiveAddresses(old)); dropped != test.inUse || conflict != test.conflict {
			t.Errorf("%s: a block would drop %s, and the conflict is %q", name, dropped, conflict)
		}
		index := b.View().Index()
		if _, err := o.round(t.Context()); err != nil || b.View().Index() != index {
			t.Errorf("%s: a second round writes again: %v", name, err)
		}
	}
}

// A panel may never refresh the list of the former holder, so that two services have the address.
func TestAStaleListKeepsNoDeclarationAgainstAnotherCustomer(t *testing.T) {
	const address = "198.51.100.5/32"
	for name, c := range map[string]struct {
		oldOwner, newOwner, oldSource, newSource, conflict string
	}{
		"two customers":               {"ann", "bob", "billing", "billing", "but billing assigns it to VM new"},
		"no owners":                   {"", "", "billing", "billing", "but billing assigns it to VM new"},
		"the hypervisor knows better": {"ann", "bob", "billing", "hypervisor", "but the platform assigns it to VM new"},
		"a failover address":          {"ann", "ann", "billing", "billing", ""},
		"the hypervisor agrees":       {"ann", "bob", "hypervisor", "billing", ""},
	} {
		b := newBed(t)
		b.Apply(fsm.DeclareVM{ID: "old", Owner: c.oldOwner, Addresses: []netip.Prefix{netip.MustParsePrefix(address)}})
		b.Apply(fsm.DeclareVM{ID: "new", Owner: c.newOwner})
		b.assign("old", c.oldSource, fsm.UseOnNIC, address)
		b.assign("new", c.newSource, fsm.UseOnNIC, address)
		old, _ := b.View().VM("old")
		overruled, conflict := newPlatforms(b.View()).overrule(old)
		if (len(overruled) > 0) != (c.conflict != "") || !strings.HasSuffix(conflict, c.conflict) {
			t.Errorf("%s: %v is overruled, and the conflict is %q", name, overruled, conflict)
		}
	}
}

func TestReportedAddressesAreNotFromPools(t *testing.T) {
	reported := fsm.Assignment{Prefix: netip.MustParsePrefix("198.51.100.5/32"), Source: fsm.SourceBilling, Use: fsm.UseOnNIC}
	if onlyFromPools(new(tenancy.Of(&fsm.VM{ID: "web", Assignments: []fsm.Assignment{reported}}))) {
		t.Error("the history may forget the holder of a reported address without saying so")
	}
}

func TestTheHistoryHasAssignments(t *testing.T) {
	b := newBed(t)
	b.sell("web", "bob")
	held := shared.AccountAssignments{Account: "ann", Source: "neutron"}
	held.Addresses = []shared.AccountAddress{{Prefix: netip.MustParsePrefix("203.0.113.5/32")}}
	b.Apply(shared.AccountAddresses.Put("ann", held, nil))
	b.Later(time.Hour)
	b.Apply(shared.AccountAddresses.Delete("ann", 0))
	b.assign("web", "neutron", fsm.UseTranslated, "203.0.113.5/32")
	if err := b.lead(b.recorder("n1")); err != nil {
		t.Fatal(err)
	}
	var out Owners
	b.call("GET", "/v1/owners?address=203.0.113.5", "", &out)
	if owners(out.Items) != "web bob,  ann until then" || fmt.Sprint(out.Items[0].Assignments) != "[{203.0.113.5 neutron translated false}]" {
		t.Errorf("%+v", out.Items)
	}
}

func TestOneTenantCannotShortenTheHistory(t *testing.T) {
	b := newBed(t)
	b.sell("web", "bob")
	for i := range 2 * keepOfVM {
		b.assign("web", "neutron", fsm.UseTranslated, fmt.Sprintf("203.0.113.%d/32", i%2))
	}
	if err := b.lead(b.recorder("n1")); err != nil {
		t.Fatal(err)
	}
	if keep, forgotten := kept(new(tenancy.Reader).Read(b.View()), b.View().Time()); len(keep) != keepOfVM+1 || !forgotten.IsZero() {
		t.Errorf("%d changes are kept, and the history begins at %v", len(keep), forgotten)
	}
}

func TestTheLargestChangeFitsIntoAnObject(t *testing.T) {
	long := strings.Repeat("<", fsm.MaxNameBytes)
	vm := &fsm.VM{ID: strings.Repeat("x", 128), Name: long, Owner: long}
	for i := range fsm.MaxVMAddresses {
		p := netip.MustParsePrefix(fmt.Sprintf("2001:1db8:1111:1111:1111:1111:1111:%x/128", 0x1000+i))
		vm.Assignments = append(vm.Assignments, fsm.Assignment{Prefix: p, Source: "neutron", Use: fsm.UseOnNIC})
	}
	if size := len(pack([]tenancy.Change{tenancy.Of(vm)})[0]); size > fsm.MaxObjectBytes {
		t.Errorf("it has %d bytes", size)
	}
}
