package platforms

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/palisade/palisade/httpapi/client"
)

// TestSlowRoutedPrefix runs the suite on addresses in a /29 and a /48, which the first node routes to the target. The hypervisor knows no
// addresses, as with libvirt. The IPv4 route is older than the declaration of its next hop, and the IPv6 route is newer.
func TestSlowRoutedPrefix(t *testing.T) {
	const routed4, routed6, own6, otherRouter = "203.0.113.64/29", "2001:db8:f021::/48", "2001:db8::20/127", "192.0.2.2"
	s, h := newSite(t), staticFiles
	h.entry = func(vm *imitatedVM, phase string) string {
		return fmt.Sprintf(`{"id": %q, "phase": %q, "nics": [{"mac": %q, "tap": %q}]}`, vm.name, phase, vm.mac(), tapOf(vm))
	}
	first, second := h.addNode(t, s), h.addNode(t, s)
	vm := s.newVM(t, &imitatedVM{number: 100, name: "target", host: 21, role: Target, node: first})
	bystander := s.newVM(t, &imitatedVM{number: 101, name: "bystander", host: 22, role: Bystander, node: first})
	hops := vm.Addresses
	vm.Addresses = []netip.Addr{netip.MustParseAddr("203.0.113.65"), netip.MustParseAddr("2001:db8:f021::5")}
	ip(t, vm.netns, "link set lo up\naddr add %s dev lo\naddr add %s dev lo nodad", vm.Addresses[0], vm.Addresses[1])
	ip(t, s.Netns, "route add %s via 192.0.2.11\nroute add %s via 2001:db8::11", routed4, routed6)
	route := func(prefix string, hop netip.Addr) {
		ip(t, first.Netns, "route add %s via %s\nneigh replace %[2]s lladdr %[3]s dev br0 nud permanent", prefix, hop, vm.mac())
	}
	h.start(t, vm)
	h.start(t, bystander)

	route(routed4, hops[0])
	p := Platform{API: s.formFleet(t), Outside: s.Outside, Target: &vm.Guest, Bystander: &bystander.Guest}
	first.awaitVM(t, vm.ID, "running")
	first.awaitGateways(t, "192.0.2.1 192.0.2.21 2001:db8::1")
	first.sh(t, "palisade vm set target --address %s --address %s --address %s --address %s", hops[0], routed4, own6, routed6)
	route(routed6, hops[1])
	ip(t, first.Netns, "route add 10.7.0.0/16 via %s", otherRouter)
	first.awaitGateways(t, "192.0.2.1 "+otherRouter+" 2001:db8::1")
	first.sh(t, "palisade vm set bystander --address 192.0.2.1 2>&1 | grep 'gateway of node'")
	first.sh(t, "palisade block add %s --reason abuse 2>&1 | grep 'gateway of node n1'", otherRouter)

	ip(t, vm.netns, "addr add 203.0.113.9 dev lo") // not its own
	first.sh(t, "palisade vm set target --anti-spoofing on")
	s.awaitArrival(t, p.Target, false, "203.0.113.9")
	for i, prefix := range []string{hops[0].String(), own6} {
		s.checkOrdinaryAddress(t, p, hops[i], prefix)
	}
	for i, prefix := range []string{routed4, routed6} {
		s.checkOrdinaryAddress(t, p, vm.Addresses[i], prefix)
	}

	p.Operations = []Operation{
		{Name: "stop", Stops: true, Do: func(t *testing.T) { h.stop(t, vm) }},
		{Name: "start", Do: func(t *testing.T) { h.start(t, vm) }},
		{Name: "restart of the agent", Do: func(t *testing.T) { first.Must(t, "systemctl", "restart", "palisade") }},
		{Name: "live migration", Node: "n2", Do: func(t *testing.T) { h.migrate(t, vm, second) }},
	}
	Run(t, p)
	first.awaitGateways(t, "192.0.2.1 "+otherRouter+" 2001:db8::1")
}

// checkOrdinaryAddress checks that an address of the target passes anti-spoofing, that reports about it find the target, and that a block
// of a prefix around it stops its packets.
func (s *site) checkOrdinaryAddress(t *testing.T, p Platform, address netip.Addr, prefix string) {
	t.Helper()
	s.awaitArrival(t, p.Target, true, address.String())
	checks, held := &suite{Platform: p}, AddressMove{Address: address}
	checks.checkReport(t, p.Target, held, checks.awaitHolder(t, p.Target, held))

	target := client.Target{Prefix: prefix}
	_, err := p.API.AddBlock(t.Context(), client.BlockRequest{Target: target, Reason: reason}, inForce())
	must(t, err)
	if s.arrives(t, p.Target, address.String()) {
		t.Errorf("%s is blocked, but a packet from %s has arrived", prefix, address)
	}
	_, _, err = p.API.LiftReason(t.Context(), target, reason, inForce())
	must(t, err)
}

// awaitGateways waits until "protected ls" shows exactly these gateways.
func (n *node) awaitGateways(t *testing.T, want string) {
	t.Helper()
	eventually(t, "the gateways are "+want, func() error {
		got := strings.Fields(n.sh(t, "palisade protected ls | sed -n 's/ .*gateway of node.*//p'"))
		if strings.Join(got, " ") != want {
			return fmt.Errorf("they are %s", got)
		}
		return nil
	})
}
