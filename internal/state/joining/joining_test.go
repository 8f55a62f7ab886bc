package joining

import (
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
)

func TestWhatJoiningDoesToAVM(t *testing.T) {
	fleet := apitest.New(t)
	address := []netip.Prefix{netip.MustParsePrefix("198.51.100.7/32")}
	fleet.RunVM("known", "known", "n1", "198.51.100.7")
	for id, owner := range map[string]string{"known": "7", "declared": "7", "renamed": "old-7", "ownerless": ""} {
		fleet.Apply(fsm.DeclareVM{ID: id, Owner: owner})
	}
	for _, block := range []fsm.AddBlock{
		{Target: fsm.Target{Account: "7"}, Reason: "unpaid"},
		{Target: fsm.Target{VM: "known"}},
		{Target: fsm.Target{Prefix: address[0]}, Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Bits: 1e6}}},
		{Target: fsm.Target{Account: "8"}, StartsAt: time.Now().Add(time.Hour)},
	} {
		fleet.Apply(block)
	}
	const unpaid, limit = "cut off by block b1 on account 7 (unpaid)", "restricted by block b3 on 198.51.100.7 (manual)"
	check := func(name string, vm VM, effects ...string) {
		t.Helper()
		want := Preview{}
		for _, effect := range effects {
			want[effect] = []string{vm.ID}
		}
		if diff := cmp.Diff(want, PreviewOf(fleet.View(), []VM{vm})); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
	rejoining := VM{ID: "known", Owner: "7", MACs: []fsm.MAC{apitest.MAC("known")}, Addresses: address}
	check("a VM that was blocked on purpose", rejoining)
	check("another platform's account", VM{ID: "new", Owner: "7"}, unpaid)
	check("an account with a pending block", VM{ID: "new", Owner: "8"}, "cut off later by block b4 on account 8 (manual)")
	check("another machine with a known id", VM{ID: "known", Owner: "7", MACs: []fsm.MAC{{2, 9}}}, unpaid)
	check("a blocked VM's address", VM{ID: "new", Addresses: address}, unpaid, "cut off by block b2 on known (manual)", limit)
	check("a declared debtor", VM{ID: "declared", Owner: "7", MACs: []fsm.MAC{{2, 9}}})
	check("a declared debtor, of whom the hypervisor does not know", VM{ID: "declared"})
	check("a first owner", VM{ID: "ownerless", Owner: "9"})
	check("another owner than the declared one", VM{ID: "renamed", Owner: "7"},
		unpaid, "moved from account old-7 to 7, which the hypervisor names")

	fleet.Apply(fsm.AddBlock{Target: fsm.Target{AllVMs: true},
		Terms: fsm.Terms{Kind: fsm.Ports, Ports: []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}}}})
	const closed = "restricted by block b5 on all VMs (manual)"
	check("a new VM and a closed port", VM{ID: "new"}, closed)
	check("a declared VM and a closed port", VM{ID: "declared"}, closed)
	check("a rejoining VM and a closed port", rejoining)
}
