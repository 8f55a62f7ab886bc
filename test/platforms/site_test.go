package platforms

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/test/internal/command"
	"github.com/palisade/palisade/test/internal/debroot"
	"github.com/palisade/palisade/test/internal/nspawn"
)

const routerMAC = "02:00:00:00:00:01"

// site is a network of Debian 13 machines with Palisade's units. The outside's namespace has their switch and their router, which is
// host 1. The nodes n1, n2 … are the hosts 11, 12 …
type site struct {
	Outside
	system, binary string
	nodes          []*node
}

// hostAddresses returns the addresses of a host on the site's switch.
func hostAddresses(host int) []netip.Addr {
	return []netip.Addr{netip.MustParseAddr(fmt.Sprint("192.0.2.", host)), netip.MustParseAddr(fmt.Sprint("2001:db8::", host))}
}

func newSite(t *testing.T) *site {
	t.Helper()
	s := &site{
		system: debroot.Get(t, "trixie",
			"systemd", "systemd-sysv", "dbus", "iproute2", "nftables", "procps", "busybox-static", "incus-base", "dnsmasq-base"),
		binary: binaries(t).Palisade,
	}
	testenv.Take(t, testenv.Fleet)
	s.Netns = nstest.New(t).Name
	s.Addresses = []netip.Addr{netip.MustParseAddr("198.51.100.9"), netip.MustParseAddr("2001:db8:ffff::9")}
	ip(t, s.Netns, `link set lo up
		addr add %s dev lo
		addr add %s dev lo nodad
		link add switch address %s up type bridge mcast_snooping 0
		addr add 192.0.2.1/24 dev switch
		addr add 2001:db8::1/64 dev switch nodad`, s.Addresses[0], s.Addresses[1], routerMAC)
	return s
}

// ip runs lines of ip(8) in a network namespace.
func ip(t *testing.T, netns, format string, args ...any) {
	t.Helper()
	command.Must(t, "sh", "-c", `echo "$1" | ip -n "$0" -batch -`, netns, fmt.Sprintf(format, args...))
}

// node is a machine of a site. Its bridge br0 is connected to the site's switch.
type node struct {
	*nspawn.Machine
	nspawn.Options
	site *site
	name string // also its id in the fleet
	host int
}

// unpack copies the program $1 and the package's files to the disk $0. test/debian tests the package itself, which is slow to build.
const unpack = `cp "$1" "$0/usr/bin/palisade"
cd ../../deploy/debian
cp *.service *.socket "$0/usr/lib/systemd/system"
cp palisade.sysusers "$0/usr/lib/sysusers.d/palisade.conf"
cp palisade.tmpfiles "$0/usr/lib/tmpfiles.d/palisade.conf"
cp postinst "$0/root"
install -D palisade.toml "$0/etc/palisade/palisade.toml"`

// addNode boots a machine and installs Palisade. prepare may change its disk and its options before that.
func (s *site) addNode(t *testing.T, prepare func(*node)) *node {
	t.Helper()
	number := len(s.nodes) + 1
	n := &node{Machine: nspawn.New(t, s.system), site: s, name: fmt.Sprint("n", number), host: 10 + number}
	n.Netns = nstest.New(t).Name
	s.nodes = append(s.nodes, n)
	n.Write(t, "/etc/hostname", n.name+"\n")
	n.Write(t, "/etc/hosts", "127.0.0.1 localhost "+n.name+"\n")
	n.Write(t, "/etc/resolv.conf", "")
	n.Write(t, "/etc/machine-id", fmt.Sprintf("%032d\n", number))
	command.Must(t, "systemctl", "-q", "--root", n.Root, "mask", "console-getty", "lxcfs", "incus.socket", "incus", "incus-startup")
	prepare(n)
	command.Must(t, "sh", "-ec", unpack, n.Root, s.binary)
	n.powerOn(t)
	n.Must(t, "sh", "/root/postinst", "configure")
	return n
}

func (n *node) address() string { return hostAddresses(n.host)[0].String() }

func (n *node) powerOn(t *testing.T) {
	t.Helper()
	ip(t, n.site.Netns, "link add %s up master switch type veth peer name eth0 netns %s", n.name, n.Netns)
	command.Must(t, "ip", "netns", "exec", n.Netns, "sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1")
	ip(t, n.Netns, `link add br0 address 02:00:00:00:01:%d up type bridge mcast_snooping 0
		link set eth0 up master br0
		addr add 192.0.2.%[1]d/24 dev br0
		addr add 2001:db8::%[1]d/64 dev br0 nodad
		route add default via 192.0.2.1
		route add default via 2001:db8::1`, n.host)
	n.Boot(t, n.Options)
}

// powerCycle cuts the node's power, and boots it with a new network namespace, which has no rules.
func (n *node) powerCycle(t *testing.T) {
	t.Helper()
	// The agent saves its rules with a delay, in which a power cut would lose a new block. It saves them at once when it stops.
	n.Must(t, "systemctl", "restart", "palisade")
	ip(t, n.site.Netns, "link del %s", n.name)
	n.PowerOff(t)
	command.Must(t, "ip", "netns", "del", n.Netns)
	command.Must(t, "ip", "netns", "add", n.Netns)
	n.powerOn(t)
	// The agent must get ready without the hypervisor, which waits for it.
	n.sh(t, "systemctl start palisade-wait; test ! -e /run/palisade-wait/expired")
}

// sh runs a script on the node.
func (n *node) sh(t *testing.T, format string, args ...any) string {
	t.Helper()
	return n.Must(t, "sh", "-ec", fmt.Sprintf(format, args...))
}

// api returns a client for the node's agent. It works until the node loses its power.
func (n *node) api(t *testing.T) *client.Client {
	t.Helper()
	api, err := client.New(client.Options{Socket: fmt.Sprintf("/proc/%d/root/run/palisade/palisade.sock", n.PID), RetryFor: wait.Patience})
	if err != nil {
		t.Fatal(err)
	}
	return api
}

// awaitVM waits until the node's agent has a VM on this node in a state, and the node's kernel is up to date.
//
// A VM that has left its hypervisor's list loses its rules until an agent has seen it again (docs/reference/hypervisors.md). So the rigs
// wait for that before they start a VM that was restored from a backup, or has migrated while it was stopped.
func (n *node) awaitVM(t *testing.T, id, state string) {
	t.Helper()
	n.Must(t, "touch", "/run/palisade/look") // saves the driver's interval
	api := n.api(t)
	eventually(t, fmt.Sprintf("%s is %s on %s", id, state, n.name), func() error {
		vm, err := api.VM(t.Context(), id)
		if err != nil {
			return err
		}
		status, err := api.Status(t.Context())
		if err == nil && (vm.State != state || vm.Node != n.name || status.NodeEnforcedIndex < vm.Revision) {
			err = fmt.Errorf("it is %s on %s since index %d, and the kernel is at %d", vm.State, vm.Node, vm.Revision, status.NodeEnforcedIndex)
		}
		return err
	})
}

// enroll runs "palisade init" on the site's first node and "palisade join" on any other, as the manual does, and returns the output.
func (n *node) enroll(t *testing.T) string {
	t.Helper()
	first := n.site.nodes[0]
	scripts := InstallGuide.Scripts(t, FleetSection, "10.0.0.1", first.address(), "TOKEN", `"$0"`)
	create, invite, join := scripts[0], scripts[1], scripts[2]
	if n == first {
		return n.Must(t, "sh", "-ec", create)
	}
	return n.Must(t, "sh", "-ec", join, strings.TrimSpace(first.Must(t, "sh", "-ec", invite)))
}

// formFleet enrolls all nodes, and returns a client for the first one.
func (s *site) formFleet(t *testing.T) *client.Client {
	t.Helper()
	for _, n := range s.nodes {
		n.enroll(t)
	}
	return s.nodes[0].api(t)
}

// bridgedNetwork returns the commands with which a guest on the site's switch configures eth0. The router's MAC address is fixed, so that
// the guest's pings don't depend on ARP, and would pass through the shortest gap in a block.
func bridgedNetwork(host int) string {
	return fmt.Sprintf(`echo 0 > /proc/sys/net/ipv6/conf/eth0/accept_dad
		ip link set eth0 up
		ip addr add 192.0.2.%d/24 dev eth0
		ip addr add 2001:db8::%[1]d/64 dev eth0
		ip route add default via 192.0.2.1
		ip -6 route add default via 2001:db8::1
		busybox arp -s 192.0.2.1 %s
`, host, routerMAC)
}

// pin fixes a guest's MAC address at the router, so that the router goes on sending to the guest while that can't answer ARP.
func (s *site) pin(t *testing.T, host int, mac string) {
	t.Helper()
	for _, address := range hostAddresses(host) {
		ip(t, s.Netns, "neigh replace %s lladdr %s dev switch nud permanent", address, mac)
	}
}
