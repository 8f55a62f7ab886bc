package platforms

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/test/internal/command"
)

func (g *Guest) must(t *testing.T, format string, args ...any) string {
	t.Helper()
	out, err := g.Run(fmt.Sprintf(format, args...))
	if err != nil {
		t.Fatalf("%s: %v: %s", format, err, out)
	}
	return strings.TrimSpace(out)
}

// arrives reports whether the outside receives a guest's ping from a source address.
func (s *site) arrives(t *testing.T, g *Guest, source string) bool {
	t.Helper()
	family, to := "ip", s.Addresses[0]
	if strings.Contains(source, ":") {
		family, to = "ip6", s.Addresses[1]
	}
	nft := func(line string) string { return command.Must(t, "ip", "netns", "exec", s.Netns, "nft", line) }
	nft(fmt.Sprintf(`add table inet seen; add chain inet seen c { type filter hook prerouting priority 0; }
		add rule inet seen c %s saddr %s %[1]s daddr %[3]s meta length < 110 counter`, family, source, to)) // beacons are longer
	defer nft("delete table inet seen")
	g.must(t, "busybox ping -c 1 -W 1 -I %s %s || true", source, to)
	return !strings.Contains(nft("list table inet seen"), "packets 0 ")
}

func (s *site) awaitArrival(t *testing.T, g *Guest, want bool, sources ...string) {
	t.Helper()
	for _, source := range sources {
		eventually(t, "packets from "+source+" arrive: "+strconv.FormatBool(want), func() error {
			if got := s.arrives(t, g, source); got != want {
				return fmt.Errorf("it is %t", got)
			}
			return nil
		})
	}
}

func awaitAssignment(t *testing.T, api *client.Client, g *Guest, address, use string) {
	t.Helper()
	eventually(t, address+" is assigned as "+use, func() error {
		vm, err := api.VM(t.Context(), g.ID)
		if err == nil && !slices.Contains(vm.Assignments, wire.AssignedAddress{Address: address, Source: "hypervisor", Use: use}) {
			err = fmt.Errorf("%s has %v", g.ID, vm.Assignments)
		}
		return err
	})
}

// publicNIC connects a container to the managed bridge "public", which has no NAT.
func publicNIC(host int, options string) incusNIC {
	address := netip.MustParseAddr(fmt.Sprint("203.0.113.", host))
	return incusNIC{
		options:   fmt.Sprintf("network=public ipv4.address=%s hwaddr=00:16:3e:00:00:%d %s", address, host, options),
		script:    fmt.Sprintf("ip link set eth0 up\nip addr add %s/26 dev eth0\nip route add default via 203.0.113.1\n", address),
		addresses: []netip.Addr{address},
	}
}

func TestReleaseIncusAddresses(t *testing.T) {
	s := newSite(t)
	n := s.addIncus(t)
	ip(t, s.Netns, "route add 203.0.113.0/24 via 192.0.2.11\nroute add 2001:db8:1::/48 via 2001:db8::11")
	n.sh(t, "incus network create public ipv4.address=203.0.113.1/26 ipv6.address=2001:db8:1::1/64 ipv4.dhcp.ranges=203.0.113.30-203.0.113.60")
	target := n.launch(t, "target", Target, publicNIC(21,
		"ipv4.routes=203.0.113.64/29 ipv4.routes.external=203.0.113.72/29 ipv6.routes=2001:db8:1:1::/64 ipv6.routes.external=2001:db8:1:2::/64"))
	bystander := n.launch(t, "bystander", Bystander, publicNIC(22, ""))
	api, guest := s.formFleet(t), &target.Guest

	routed, foreign := []string{"203.0.113.65", "203.0.113.73", "2001:db8:1:1::5", "2001:db8:1:2::5"}, []string{"203.0.113.9", "2001:db8:1::9"}
	guest.must(t, "for a in %s; do ip addr add $a dev eth0; done", strings.Join(slices.Concat(routed, foreign), " "))
	s.awaitArrival(t, guest, true, foreign...)
	n.sh(t, "palisade settings set --anti-spoofing on")
	s.awaitArrival(t, guest, false, foreign...)
	const slaac = "2001:db8:1:0:216:3eff:fe00:21"
	s.awaitArrival(t, guest, true, append(routed, slaac)...)
	awaitAssignment(t, api, guest, slaac, "nic")

	for use, options := range map[string]string{"allowed": "security.ipv4_filtering=false", "nic": "security.ipv4_filtering=true"} {
		t.Run("lease with "+options, func(t *testing.T) {
			c := n.launch(t, use, 0, incusNIC{options: "network=public " + options, script: "ip link set eth0 up\n"})
			n.awaitVM(t, c.ID, "running")
			n.sh(t, "palisade vm set %s --address 198.51.100.%d", c.ID, 100+len(use)) // without an address, it may use any
			leased := c.must(t, `udhcpc -nq -t 30 -T 1 -s /bin/true 2>&1 | sed -n 's/.*lease of \([0-9.]*\) .*/\1/p'`)
			c.must(t, "ip addr add %s/26 dev eth0; ip route add default via 203.0.113.1", leased)
			awaitAssignment(t, api, &c.Guest, leased, use)
			s.awaitArrival(t, &c.Guest, true, leased)
		})
	}

	const forwarded = "203.0.113.200"
	n.sh(t, "incus network forward create public %s target_address=203.0.113.21", forwarded)
	awaitAssignment(t, api, guest, forwarded, "translated")
	t.Log(n.sh(t, "palisade vm ls; palisade vm show target; palisade status || true"))
	RunAddressMove(t, Platform{API: api, Outside: s.Outside, Target: guest, Bystander: &bystander.Guest}, AddressMove{
		Address: netip.MustParseAddr(forwarded),
		Do: func(t *testing.T) {
			n.sh(t, "incus network forward set public %s target_address=203.0.113.22", forwarded)
		},
	})
}

func TestSlowImitatedProxmoxAddresses(t *testing.T) {
	s, cluster := newSite(t), newProxmox(t)
	n := cluster.addNode(t, s)
	target := s.newVM(t, &imitatedVM{number: 100, name: "target", host: 21, role: Target, node: n})
	bystander := s.newVM(t, &imitatedVM{number: 101, name: "bystander", host: 22, role: Bystander, node: n})
	for _, vm := range []*imitatedVM{target, bystander} {
		cluster.define(t, vm)
		cluster.start(t, vm)
	}
	p := Platform{API: s.formFleet(t), Outside: s.Outside, Target: &target.Guest, Bystander: &bystander.Guest}
	setFilter := func(vm *imitatedVM, more string) {
		ipset := fmt.Sprintf("[IPSET ipfilter-net0]\n%s\n%s\n%s\n", vm.Addresses[0], vm.Addresses[1], more)
		cluster.write(t, vm.firewallPath(), ipset)
		n.Must(t, "touch", "/run/palisade/look")
	}
	route := func(vm *imitatedVM) {
		setFilter(vm, "203.0.113.32/27\n2001:db8:1::/64")
		ip(t, vm.netns, "addr add 203.0.113.33 dev eth0\naddr add 2001:db8:1::5 dev eth0 nodad")
		ip(t, s.Netns, "route replace 203.0.113.32/27 via %s\nroute replace 2001:db8:1::/64 via %s", vm.Addresses[0], vm.Addresses[1])
	}
	n.sh(t, "palisade settings set --anti-spoofing on")
	route(target)
	RunAddressMove(t, p, AddressMove{Address: netip.MustParseAddr("203.0.113.33"), Do: func(*testing.T) {
		setFilter(target, "")
		route(bystander)
	}})
	s.awaitArrival(t, p.Target, false, "2001:db8:1::5")
	s.awaitArrival(t, p.Bystander, true, "2001:db8:1::5")

	// The target becomes a clone of the bystander, on the same node.
	n.sh(t, "cp -p /etc/pve/firewall/101.fw /etc/pve/firewall/100.fw; touch /run/palisade/look")
	inherited := bystander.Addresses[0].String()
	awaitAssignment(t, p.API, p.Target, inherited, "nic")
	s.awaitArrival(t, p.Target, false, target.Addresses[0].String()) // anti-spoofing still restricts it
	n.sh(t, "palisade vm set target --anti-spoofing off")
	s.awaitArrival(t, p.Target, true, target.Addresses[0].String())
	checks := &suite{Platform: p}
	checks.setBlocked(t, p.Target, true)
	checks.awaitVerdict(t, p.Bystander, "online", "")
	s.awaitArrival(t, p.Bystander, true, inherited)
	s.awaitArrival(t, p.Target, false, target.Addresses[0].String())
}
