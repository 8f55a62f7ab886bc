// Package nics measures what restrictions let through. It has a victim and a bystander for every kind of restriction on every kind of
// NIC. Guests are open taps, whose frames it reads and writes as QEMU does, so they need neither a process nor a namespace.
package nics

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/openvswitch"
	"github.com/palisade/palisade/internal/testutil/testnet"
)

// Guest is a VM with one NIC.
type Guest struct {
	fsm.NIC
	ID                       string
	SentBytes, ReceivedBytes uint64 // of whole frames, as a guest counts them

	fd     int
	remote *Guest // the host behind the uplink of its node
}

// NewGuest returns a guest that belongs to no pair.
func NewGuest(t *testing.T, id string, nic fsm.NIC) *Guest {
	g := &Guest{NIC: nic, ID: id, fd: -1}
	t.Cleanup(func() { closeTaps([]*Guest{g}) })
	return g
}

// Remote returns the host behind the uplink of the guest's network, on the node into which the guest is plugged.
func (g *Guest) Remote() *Guest { return g.remote }

// Pair is a restricted VM, and a VM beside it that must not notice.
type Pair struct {
	Kind
	Network           string
	Victim, Bystander *Guest
}

// Pairs are measured together, by one goroutine at a time.
type Pairs []Pair

// NewPairs returns a pair for each kind of restriction on each of the networks.
func NewPairs(t *testing.T, networks ...string) (pairs Pairs) {
	t.Helper()
	var n byte
	guest := func(id, network string) *Guest {
		n++
		nic := fsm.NIC{MAC: fsm.MAC{0x52, 0x54, 0, 0x77, 0, n}, Tap: fmt.Sprint("card", n), Network: network, Addresses: guestAddresses(n)}
		return &Guest{NIC: nic, ID: id + "-" + network, fd: -1}
	}
	for _, network := range networks {
		for _, k := range Kinds() {
			pairs = append(pairs, Pair{k, network, guest(k.Name, network), guest("beside-"+k.Name, network)})
		}
	}
	t.Cleanup(func() { closeTaps(pairs.Guests()) })
	return pairs
}

func guestAddresses(n byte) []netip.Addr {
	return []netip.Addr{netip.AddrFrom4([4]byte{203, 0, 113, n}), netip.AddrFrom16([16]byte{0x20, 1, 0xd, 0xb8, 0, 1, 15: n})}
}

// RemoteAddresses returns the addresses of the host with which all guests exchange packets.
func RemoteAddresses() []netip.Addr {
	return []netip.Addr{netip.MustParseAddr("198.51.100.9"), netip.MustParseAddr("2001:db8:2::9")}
}

// Guests returns all victims and bystanders.
func (pairs Pairs) Guests() (guests []*Guest) {
	for _, p := range pairs {
		guests = append(guests, p.Victim, p.Bystander)
	}
	return guests
}

// Where returns the pairs that pass a test.
func (pairs Pairs) Where(test func(Pair) bool) (chosen Pairs) {
	for _, p := range pairs {
		if test(p) {
			chosen = append(chosen, p)
		}
	}
	return chosen
}

// Node has an uplink for each network. An uplink is a tap, too, so no frame leaves the node's namespace.
type Node struct {
	t       *testing.T
	ns      testnet.Namespace
	remotes map[string]*Guest // by network
	ovs     openvswitch.Switch
}

// Bridge is the name of the bridge of a Node.
const Bridge = "cards"

func routerMAC() fsm.MAC { return fsm.MAC{2, 0x77, 0, 0, 0, 1} }

// NewNode adds networks to a namespace.
func NewNode(t *testing.T, ns testnet.Namespace, networks ...string) *Node {
	t.Helper()
	n := &Node{t: t, ns: ns, remotes: map[string]*Guest{}}
	ns.Run("sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1")
	n.ip("link add " + Bridge + " up type bridge")
	var remotes []*Guest
	for _, network := range networks {
		r := &Guest{NIC: fsm.NIC{MAC: fsm.MAC{2, 0x77, 0, 0, 0, 9}, Tap: "up-" + network, Network: network, Addresses: RemoteAddresses()}}
		switch network {
		case fsm.NetworkMacvtap:
			r.Network = "" // the device below the macvtaps
		case fsm.NetworkOpenVSwitch:
			n.ovs = openvswitch.Start(t, ns.Path())
			n.ovs.Run("add-br", "ovs0")
		}
		n.remotes[network], remotes = r, append(remotes, r)
	}
	n.Plug(remotes...)
	t.Cleanup(func() { closeTaps(remotes) })
	return n
}

// Plug creates the interfaces of guests.
func (n *Node) Plug(guests ...*Guest) {
	n.t.Helper()
	var commands, ports []string
	var macvtaps []*Guest
	for _, g := range guests {
		g.remote = n.remotes[g.Network]
		if g.Network == fsm.NetworkMacvtap {
			macvtaps = append(macvtaps, g)
			commands = append(commands, fmt.Sprintf("link add link %s name %s address %v type macvtap mode bridge", g.remote.Tap, g.Tap, g.MAC))
		} else {
			n.open(g, "/dev/net/tun")
		}
		set := "link set " + g.Tap
		commands = append(commands, set+" addrgenmode none", set+" up")
		switch g.Network {
		case fsm.NetworkBridge:
			commands = append(commands, set+" master "+Bridge)
		case fsm.NetworkOpenVSwitch:
			ports = append(ports, "--", "add-port", "ovs0", g.Tap)
		case fsm.NetworkRouted:
			commands = append(commands, set+" address "+routerMAC().String())
			for _, a := range g.Addresses {
				commands = append(commands, fmt.Sprintf("route add %v dev %s", a, g.Tap),
					fmt.Sprintf("neigh replace %v lladdr %v dev %s nud permanent", a, g.MAC, g.Tap))
			}
		}
	}
	n.ip(commands...)
	if len(ports) > 0 {
		n.ovs.Run(ports...)
	}
	if len(macvtaps) > 0 {
		n.openMacvtaps(macvtaps)
	}
}

// Unplug deletes the interfaces of guests.
func (n *Node) Unplug(guests ...*Guest) {
	n.t.Helper()
	var commands, ports []string
	for _, g := range guests {
		commands = append(commands, "link set "+g.Tap+" group 77")
		if g.Network == fsm.NetworkOpenVSwitch {
			ports = append(ports, "--", "del-port", g.Tap)
		}
	}
	n.ip(append(commands, "link del group 77")...) // much faster than one by one
	if len(ports) > 0 {
		n.ovs.Run(ports...)
	}
	closeTaps(guests)
}

func closeTaps(guests []*Guest) {
	var all sync.WaitGroup
	for _, g := range guests {
		all.Go(func() {
			_ = unix.Close(g.fd)
			g.fd = -1
		})
	}
	all.Wait()
}

func (n *Node) ip(commands ...string) {
	n.t.Helper()
	n.ns.RunInput(strings.Join(commands, "\n")+"\n", "ip", "-batch", "-")
}

// openMacvtaps makes device files of its own, because the names in /dev collide between namespaces.
func (n *Node) openMacvtaps(guests []*Guest) {
	n.t.Helper()
	script, dir := []string{"mount -t sysfs cards /sys && cat"}, n.t.TempDir()
	for _, g := range guests {
		script = append(script, "/sys/class/net/"+g.Tap+"/macvtap/*/dev")
	}
	for i, number := range strings.Fields(n.ns.Run("unshare", "-m", "sh", "-c", strings.Join(script, " "))) {
		var major, minor uint32
		if _, err := fmt.Sscanf(number, "%d:%d", &major, &minor); err != nil {
			n.t.Fatal(err)
		}
		path := filepath.Join(dir, guests[i].Tap)
		if err := unix.Mknod(path, unix.S_IFCHR|0o600, int(unix.Mkdev(major, minor))); err != nil {
			n.t.Fatal(err)
		}
		n.open(guests[i], path)
	}
}

func (n *Node) open(g *Guest, path string) {
	n.t.Helper()
	n.ns.Do(func() error {
		request, err := unix.NewIfreq(g.Tap)
		if err != nil {
			return err
		}
		if g.fd, err = unix.Open(path, unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0); err != nil {
			return err
		}
		request.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI)
		return unix.IoctlIfreq(g.fd, unix.TUNSETIFF, request)
	})
}
