package syncstate

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestWhichAddressesCount(t *testing.T) {
	prefix := netip.MustParsePrefix
	seven := []netip.Prefix{prefix("198.51.100.7/32")}
	declare := func(vm, owner string, addresses ...netip.Prefix) fsm.Op {
		return fsm.DeclareVM{ID: vm, Owner: owner, Addresses: addresses}
	}
	assign := func(vm, source string) fsm.Op {
		return fsm.AssignAddresses{ID: vm, Source: source, Assignments: []fsm.Assignment{{Prefix: seven[0], Use: fsm.UseOnNIC}}}
	}
	whileHeld := func(h fsm.Holder) fsm.Op { return fsm.AddBlock{Target: fsm.Target{Prefix: seven[0]}, Holder: &h} }
	onNIC := func(network string) fsm.Op {
		return fsm.ObserveVM{ID: "other", Kind: "kvm", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1,
			NICs: []fsm.NIC{{MAC: fsm.MAC{2, 1}, Network: network, Addresses: []netip.Addr{seven[0].Addr()}}}}
	}
	block := func(t fsm.Target, reason string) fsm.Op { return fsm.AddBlock{Target: t, Reason: reason} }
	web, other, bob := fsm.Target{VM: "web"}, fsm.Target{VM: "other"}, fsm.Target{Account: "bob"}
	withNIC := func(n fsm.NIC) []fsm.Op {
		return []fsm.Op{fsm.ObserveVM{ID: "other", Kind: "kvm", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1, NICs: []fsm.NIC{n}},
			declare("other", "bob", seven...), block(other, fsm.ReasonAbuse)}
	}
	heldBy := func(account string) fsm.Op {
		held := shared.AccountAssignments{Account: account, Source: "neutron", Addresses: []shared.AccountAddress{{Prefix: seven[0]}}}
		return shared.AccountAddresses.Put(account, held, nil)
	}
	const address, accepted = "198.51.100.7", "[198.51.100.7/32]"
	for name, c := range map[string]struct {
		ops                     []fsm.Op
		reported, want, refusal string
	}{
		"an address":            {nil, address, accepted, ""},
		"mapped to IPv6":        {nil, "::ffff:" + address, accepted, ""},
		"the widest prefixes":   {nil, "198.51.101.0/24 2001:db8:7::/48", "[198.51.101.0/24 2001:db8:7::/48]", ""},
		"too wide":              {nil, "198.51.102.0/23", "[]", "wider than /24"},
		"too wide for IPv6":     {nil, "2001:db8:6::/47", "[]", "wider than /48"},
		"with a netmask":        {nil, address + "/24", "[]", "198.51.100.7 or 198.51.100.0/24"},
		"a typo spoils no more": {nil, "198.51.100 " + address + " none", accepted, "198.51.100 is ignored: it is not a valid"},
		"not ours":              {nil, "203.0.113.7", "[]", "outside"},
		"internal ones":         {nil, "10.0.0.7 fe80::7 100.64.0.7", "[]", ""},
		"private, but ours":     {nil, "172.16.0.7", "[172.16.0.7/32]", ""},
		"a protected VM":        {[]fsm.Op{fsm.PutProtected{VM: "web"}}, address, "[]", "VM web is protected"},
		"a protected prefix":    {[]fsm.Op{fsm.PutProtected{Prefix: seven[0]}}, "198.51.100.0/28", "[]", "protected"},
		"a gateway": {[]fsm.Op{fsm.PutNode{Node: fsm.Node{ID: "n1", Gateways: []netip.Addr{seven[0].Addr()}}}},
			address, "[]", "gateway"},

		"an ordinary block":        {[]fsm.Op{fsm.AddBlock{Target: fsm.Target{Prefix: seven[0]}}}, address, accepted, ""},
		"its account's block":      {[]fsm.Op{whileHeld(fsm.Holder{Account: "ann"})}, address, accepted, ""},
		"another account's block":  {[]fsm.Op{whileHeld(fsm.Holder{Account: "bob"})}, address, "[]", "block b1"},
		"its own block":            {[]fsm.Op{whileHeld(fsm.Holder{VM: "web", Life: 1})}, address, accepted, ""},
		"an earlier life's block":  {[]fsm.Op{whileHeld(fsm.Holder{VM: "web"})}, address, "[]", "block b1"},
		"another VM's block":       {[]fsm.Op{whileHeld(fsm.Holder{VM: "other", Life: 1})}, address, "[]", "block b1"},
		"declared for another VM":  {[]fsm.Op{declare("other", "bob", seven...)}, address, accepted, ""},
		"reported for another VM":  {[]fsm.Op{assign("other", fsm.SourceBilling)}, address, accepted, ""},
		"another VM's hint":        {[]fsm.Op{onNIC(fsm.NetworkHint)}, address, accepted, ""},
		"on another VM's NIC":      {[]fsm.Op{onNIC("")}, address, "[]", "gives it to VM other"},
		"assigned to another VM":   {[]fsm.Op{assign("other", "neutron")}, address, "[]", "gives it to VM other"},
		"shared in its account":    {[]fsm.Op{declare("other", "ann"), assign("other", "neutron")}, address, accepted, ""},
		"neither VM has an owner":  {[]fsm.Op{declare("web", ""), declare("other", ""), assign("other", "neutron")}, address, "[]", "other"},
		"assigned to its VM, too":  {[]fsm.Op{declare("web", ""), assign("web", "neutron")}, address, accepted, ""},
		"another account's router": {[]fsm.Op{heldBy("bob")}, address, "[]", "gives it to account bob"},
		"its account's router":     {[]fsm.Op{heldBy("ann")}, address, accepted, ""},

		"all that stops a VM":     {[]fsm.Op{declare("other", "bob", seven...), block(other, fsm.ReasonAbuse)}, address, "[]", "block b1"},
		"or its account":          {[]fsm.Op{declare("other", "bob", seven...), block(bob, fsm.ReasonAbuse)}, address, "[]", "block b1"},
		"or a debtor":             {[]fsm.Op{declare("other", "bob", seven...), block(other, fsm.ReasonUnpaid)}, address, accepted, ""},
		"or its VM":               {[]fsm.Op{declare("web", "ann", seven...), block(web, fsm.ReasonAbuse)}, address, accepted, ""},
		"a blocked VM's list":     {[]fsm.Op{assign("other", fsm.SourceBilling), block(other, fsm.ReasonAbuse)}, address, accepted, ""},
		"a blocked VM with a MAC": {withNIC(fsm.NIC{MAC: fsm.MAC{2, 1}}), address, accepted, ""},
		"a blocked VM with a tap": {withNIC(fsm.NIC{Tap: "tap0"}), address, accepted, ""},
	} {
		state := fsmtest.New(t)
		state.Apply(declare("web", "ann"))
		state.Apply(declare("other", "bob"))
		for _, ours := range []string{"198.51.100.0/22", "2001:db8::/32", "172.16.0.0/24"} {
			state.Apply(fsm.Network{Prefix: prefix(ours), Shared: true, Ours: true}.Put())
		}
		state.Apply(fsm.Network{Prefix: prefix("100.64.0.0/10")}.Put())
		for _, op := range c.ops {
			state.Apply(op)
		}
		vm, _ := state.View().VM("web")
		got, refusal := NewAddressCheck(state.View()).Accept(&Service{Addresses: c.reported}, vm)
		if fmt.Sprint(got) != c.want || (refusal == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(refusal), c.refusal) {
			t.Errorf("%s: %v with the refusal %v, want %s with %q", name, got, refusal, c.want, c.refusal)
		}
	}
}

func TestStoredAddressesAreBoundedAndInOrder(t *testing.T) {
	got := JoinAddresses([]string{" 2001:DB8:a::/64 ", "", "192.0.2.7", "192.0.2.7", "a b,<@[`{;~", "z" + strings.Repeat("Z", 99)})
	if want := "192.0.2.7 2001:DB8:a::/64 a?b???????? z" + strings.Repeat("Z", 49); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	state := fsmtest.New(t)
	state.Apply(fsm.Network{Prefix: netip.MustParsePrefix("198.51.100.0/24"), Shared: true, Ours: true}.Put())
	for _, count := range []int{MaxAddresses, MaxAddresses + 1, 200} {
		var many []string
		for i := range count {
			many = append(many, fmt.Sprint("198.51.100.", i))
		}
		s := Service{Addresses: JoinAddresses(many)}
		accepted, refusal := NewAddressCheck(state.View()).Accept(&s, &fsm.VM{ID: "web"})
		if len(accepted) != MaxAddresses || (refusal != nil) != (count > MaxAddresses) || len(strings.Fields(s.Addresses)) > MaxAddresses+1 {
			t.Errorf("of %d addresses, %d count, with the refusal %v", count, len(accepted), refusal)
		}
	}
}

func TestWhatIdentifiesAVM(t *testing.T) {
	view := fsmtest.New(t).View()
	vm := &fsm.VM{ID: "id", Name: "v1001", Assignments: []fsm.Assignment{
		{Prefix: netip.MustParsePrefix("198.51.100.7/32"), Source: fsm.SourceBilling, Use: fsm.UseOnNIC},
		{Prefix: netip.MustParsePrefix("198.51.100.8/32"), Source: fsm.SourceHypervisor, Use: fsm.UseOnNIC},
	}}
	for s, want := range map[Service]bool{
		{Name: "id"}: true, {Name: "v1001"}: false, {Name: "v1001", TrustedName: true}: true, {Name: "id", TrustedName: true}: false,
		{Name: "198.51.100.7"}: false, {Name: "198.51.100.8"}: true,
	} {
		if s.Identifies(view, vm) != want {
			t.Errorf("%q, trusted %t: want %t", s.Name, s.TrustedName, want)
		}
	}
	if (&Service{TrustedName: true}).Identifies(view, &fsm.VM{ID: "nameless"}) {
		t.Error("a service without a name identifies a VM without one")
	}
}
