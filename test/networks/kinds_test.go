package networks

import (
	"fmt"
	"testing"

	"github.com/palisade/palisade/internal/testutil/openvswitch"
)

// reach is what a VM can reach. The values are the words of the manual.
type reach string

const (
	own     reach = "own"
	nothing reach = "offline"
	foreign reach = "the new node's"
)

// kind is a kind of network, and what becomes of a VM that leaves node-1 in it.
type kind struct {
	name  string
	vlans bool // it needs a kernel with VLANs
	// build makes the network, and returns a VM in it.
	build func(*testing.T, *site) *vm
	// others are the routers of the segments that are not the VM's.
	others []string
	// The VM migrates to a node, is then started on another or the same, and then node-1 fails.
	to, restartOn           string
	link                    bool
	moved, restarted, alone reach
	// then is an optional further step, before node-1 fails.
	then func(*testing.T, *vm)
}

var kinds = []kind{
	{
		name: "flat, in one subnet", others: []string{routerB}, to: "node-2", restartOn: "node-2", moved: own, restarted: own, alone: own,
		build: func(t *testing.T, s *site) *vm { return s.newVM(t, "10.90.9.1/16", routerA, s.into("br0")) },
	}, {
		name: "flat, to another subnet", others: []string{routerB}, to: "node-4", restartOn: "node-3",
		link: true, moved: own, restarted: own, alone: own,
		build: func(t *testing.T, s *site) *vm { return s.newVM(t, "10.90.9.2/16", routerA, s.into("br0")) },
	}, {
		name: "a bridge for each VLAN", vlans: true, others: []string{routerA, routerB, "10.111.0.254"}, to: "node-4", restartOn: "node-3",
		link: true, moved: own, restarted: own, alone: own,
		build: func(t *testing.T, s *site) *vm { return bridgeForVLAN(t, s, 101, nodes...) },
	}, {
		name: "the same, and no other node has the VLAN's bridge", vlans: true, others: []string{routerA, routerB, "10.112.0.254"},
		to: "node-4", restartOn: "node-3", link: true, moved: own, restarted: own, alone: nothing,
		build: func(t *testing.T, s *site) *vm { return bridgeForVLAN(t, s, 102, "node-1", "node-3", "node-4") },
		then:  loseOnDemandBridge,
	}, {
		name: "VLAN-aware, the VLAN reaches the new node", vlans: true, others: []string{routerA, untaggedRouter, otherVLANRouter},
		to: "node-2", restartOn: "node-2", moved: own, restarted: own, alone: own,
		build: func(t *testing.T, s *site) *vm { return inVLAN(t, s, "10.130.0.11/24") },
	}, {
		name: "VLAN-aware, the VLAN is missing there", vlans: true, others: []string{routerA, routerB, untaggedRouter, otherVLANRouter},
		to: "node-4", restartOn: "node-3", link: true, moved: own, restarted: own, alone: own,
		build: func(t *testing.T, s *site) *vm { return inVLAN(t, s, "10.130.0.12/24") },
	}, {
		name: "NAT on each node", others: []string{routerA, routerB}, to: "node-4", restartOn: "node-3",
		moved: own, restarted: own, alone: own, build: behindNAT,
	}, {
		name: "the address is routed after the VM", others: []string{routerA, routerB}, to: "node-4", restartOn: "node-3",
		moved: own, restarted: own, alone: own, build: routedAfter,
	}, {
		name: "protected switch ports", others: []string{routerA, routerB}, to: "node-2", restartOn: "node-2",
		moved: own, restarted: own, alone: own, build: behindProtectedPort,
	}, {
		name: "Open vSwitch, to another subnet", others: []string{"10.151.0.254"}, to: "node-4", restartOn: "node-4",
		moved: foreign, restarted: foreign, alone: foreign, build: onOpenVSwitch,
	}, {
		name: "routed taps", others: []string{routerB}, to: "node-4", restartOn: "node-3",
		link: true, moved: own, restarted: own, alone: nothing, build: routedTap,
	},
}

// bridgeForVLAN gives nodes a bridge for a VLAN of their uplink. In the second subnet, the same VLAN is another network.
func bridgeForVLAN(t *testing.T, s *site, vlan int, on ...string) *vm {
	t.Helper()
	for i, network := range []int{vlan, vlan + 10} {
		name := fmt.Sprintf("br%d.%d", i+1, vlan)
		ip(t, s.router, fmt.Sprintf("link add link br%d name %s up type vlan id %d", i+1, name, vlan),
			fmt.Sprintf("addr add 10.%d.0.254/24 dev %s", network, name))
	}
	bridge := fmt.Sprint("br0v", vlan) // as in Proxmox VE
	for _, node := range on {
		ip(t, s.ns(node), "link add "+bridge+" up type bridge", fmt.Sprintf("link add link eth0 name eth0.%d up master %s type vlan id %[1]d", vlan, bridge))
	}
	return s.newVM(t, fmt.Sprintf("10.%d.0.9/24", vlan), fmt.Sprintf("10.%d.0.254", vlan), s.into(bridge))
}

// loseOnDemandBridge removes what a reboot of the home node removes, and what Proxmox VE only creates for guests that start there.
func loseOnDemandBridge(t *testing.T, v *vm) {
	t.Helper()
	home := v.site.ns("node-1")
	ip(t, home, "link del eth0.102", "link del br0v102")
	v.reaches(t, outside, true)
	// 1,390 bytes are more than the MTU of the bridge itself, and the most that fits into an encrypted tunnel.
	in(t, v.ns, "ping", "-c", "1", "-w", "60", "-s", "1362", "-M", "do", outside)
	if addresses := in(t, home, "ip", "-oneline", "addr", "show", "br0v102"); addresses != "" {
		t.Errorf("the node is a host in the VM's VLAN: %s", addresses)
	}
}

// The routers of the trunk, besides that of VLAN 300.
const untaggedRouter, otherVLANRouter = "10.131.0.254", "10.140.0.254"

// inVLAN returns a VM in VLAN 300 of a bridge that filters VLANs. The switch passes that VLAN to the first two nodes, and VLAN 400 to all.
// It passes untagged frames to all but node-2.
func inVLAN(t *testing.T, s *site, address string) *vm {
	t.Helper()
	if !s.has(t, "node-1", "vmbr0") {
		ip(t, s.router, "link add trunk up type bridge vlan_filtering 1", "addr add "+untaggedRouter+"/24 dev trunk",
			"link add link trunk name v300 up type vlan id 300", "addr add 10.130.0.254/24 dev v300",
			"link add link trunk name v400 up type vlan id 400", "addr add "+otherVLANRouter+"/24 dev v400")
		batch(t, "bridge", s.router, "vlan add dev trunk vid 300 self", "vlan add dev trunk vid 400 self")
		for _, node := range nodes {
			port := s.cable(t, node, "eth1", "trunk")
			ip(t, s.ns(node), "link add vmbr0 up type bridge vlan_filtering 1", "link set eth1 master vmbr0")
			batch(t, "bridge", s.ns(node), "vlan add dev eth1 vid 2-4094")
			batch(t, "bridge", s.router, "vlan add dev "+port+" vid 400")
		}
		batch(t, "bridge", s.router, "vlan add dev eth1-node-1 vid 300", "vlan add dev eth1-node-2 vid 300", "vlan del dev eth1-node-2 vid 1")
	}
	return s.newVM(t, address, "10.130.0.254", s.intoVLAN(300))
}

// intoVLAN connects a tap as Proxmox VE does: first the bridge, then the VLAN.
func (s *site) intoVLAN(vlan int) plug {
	return func(t *testing.T, v *vm, node string) {
		t.Helper()
		s.into("vmbr0")(t, v, node)
		batch(t, "bridge", s.ns(node), "vlan del dev "+v.tap+" vid 1-4094", fmt.Sprintf("vlan add dev %s vid %d pvid untagged", v.tap, vlan))
	}
}

// cable gives a node another NIC, which is connected to a bridge of the router. It returns the name of the port there.
func (s *site) cable(t *testing.T, node, nic, bridge string) string {
	t.Helper()
	port := nic + "-" + node
	ip(t, s.router, fmt.Sprintf("link add %s up master %s type veth peer name %s netns %s", port, bridge, nic, s.ns(node)))
	ip(t, s.ns(node), "link set "+nic+" up")
	return port
}

// gatewayOnEachNode gives each node a bridge without an uplink, with the same addresses.
func gatewayOnEachNode(t *testing.T, s *site, bridge, mac, address string) {
	t.Helper()
	for _, node := range nodes {
		ip(t, s.ns(node), "link add "+bridge+" address "+mac+" up type bridge", "addr add "+address+" dev "+bridge)
	}
}

func behindNAT(t *testing.T, s *site) *vm {
	t.Helper()
	gatewayOnEachNode(t, s, "virbr0", "52:54:00:aa:aa:aa", "192.168.122.1/24")
	for _, node := range nodes {
		in(t, s.ns(node), "nft", "add table ip vps { chain out { type nat hook postrouting priority srcnat; "+
			"ip saddr 192.168.122.0/24 oifname br0 masquerade; }; }")
	}
	return s.newVM(t, "192.168.122.6/24", "192.168.122.1", s.into("virbr0"))
}

// routedAfter returns a VM whose address the provider routes to the node where it runs.
func routedAfter(t *testing.T, s *site) *vm {
	t.Helper()
	gatewayOnEachNode(t, s, "routed0", "52:54:00:bb:bb:bb", "198.51.100.1/24")
	return s.newVM(t, "198.51.100.7/24", "198.51.100.1", func(t *testing.T, v *vm, node string) {
		t.Helper()
		s.into("routed0")(t, v, node)
		n, _ := s.Node(node)
		ip(t, s.router, "route replace "+v.address+" via "+n.Addresses[0])
	})
}

// behindProtectedPort returns a VM in a subnet whose switch lets nodes talk only to the router.
func behindProtectedPort(t *testing.T, s *site) *vm {
	t.Helper()
	ip(t, s.router, "link add protected address 02:00:00:00:99:01 up type bridge", "addr add 10.120.0.254/24 dev protected")
	for _, node := range nodes[:2] {
		batch(t, "bridge", s.router, "link set dev "+s.cable(t, node, "eth2", "protected")+" isolated on")
		ip(t, s.ns(node), "link add public0 up type bridge", "link set eth2 master public0")
	}
	return s.newVM(t, "10.120.0.9/24", "10.120.0.254", s.into("public0"))
}

func onOpenVSwitch(t *testing.T, s *site) *vm {
	t.Helper()
	switches := map[string]openvswitch.Switch{}
	for i, node := range []string{"node-1", "node-4"} {
		bridge := fmt.Sprint("switched", i)
		ip(t, s.router, "link add "+bridge+" up type bridge", fmt.Sprintf("addr add 10.%d.0.254/24 dev %s", 150+i, bridge))
		s.cable(t, node, "eth3", bridge)
		switches[node] = openvswitch.Start(t, "/run/netns/"+s.ns(node))
		switches[node].Run("add-br", "ovs0", "--", "set", "bridge", "ovs0", "datapath_type=netdev", "--", "add-port", "ovs0", "eth3")
	}
	return s.newVM(t, "10.150.0.9/24", "10.150.0.254", func(t *testing.T, v *vm, node string) {
		t.Helper()
		ip(t, s.ns(node), "link set "+v.tap+" up")
		switches[node].Run("--if-exists", "del-port", v.tap)
		switches[node].Run("add-port", "ovs0", v.tap)
	})
}

// routedTap returns a VM that is in no bridge. The router sends its packets to node-1, wherever it runs.
func routedTap(t *testing.T, s *site) *vm {
	t.Helper()
	ip(t, s.router, "route add 203.0.113.9 via 10.90.0.1")
	return s.newVM(t, "203.0.113.9/32", "169.254.0.1", func(t *testing.T, v *vm, node string) {
		t.Helper()
		ip(t, s.ns(node), "link set "+v.tap+" up", "addr add 169.254.0.1/32 dev "+v.tap, "route replace "+v.address+" dev "+v.tap)
	})
}
