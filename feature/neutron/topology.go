package neutron

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"go4.org/netipx"

	"github.com/palisade/palisade/feature/neutron/internal/cloud"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/platform"
)

// topology indexes a snapshot.
type topology struct {
	view *fsm.View

	prefixes []shared.PlatformPrefix
	ours     *netipx.IPSet   // the addresses of the hoster's subnets
	trusted  map[string]bool // by subnet: the hoster chose its addresses, not a tenant

	vmOf    map[string]*fsm.VM // by port
	portAt  map[location]*cloud.Port
	owners  map[string]map[string]bool // the accounts of the VMs in a project or in a network, by its id
	exposed map[string]bool            // by VM: it has a port in a trusted subnet
}

// location is an address within one network.
type location struct {
	network string
	address netip.Addr
}

func newTopology(view *fsm.View, s *cloud.Snapshot, networks []string) *topology {
	t := &topology{
		view: view, trusted: map[string]bool{}, vmOf: map[string]*fsm.VM{}, portAt: map[location]*cloud.Port{},
		owners: map[string]map[string]bool{}, exposed: map[string]bool{},
	}
	t.addSubnets(s, networks)
	for i := range s.Ports {
		port := &s.Ports[i]
		for _, ip := range port.FixedIPs {
			t.portAt[location{port.Network, ip.Address}] = port
		}
		vm := vmWith(view, port)
		if vm == nil {
			continue
		}
		t.vmOf[port.ID] = vm
		t.exposed[vm.ID] = t.exposed[vm.ID] || t.isExposed(port)
		for _, id := range []string{port.Project, port.Network} {
			if t.owners[id] == nil {
				t.owners[id] = map[string]bool{}
			}
			t.owners[id][cmp.Or(vm.Owner, projectAccount(port.Project))] = true
		}
	}
	return t
}

// addSubnets finds the hoster's subnets. A tenant can mark a network of their own as external or shared, but only an admin can offer a
// network or a subnet pool to all projects.
func (t *topology) addSubnets(s *cloud.Snapshot, networks []string) {
	offered := map[string]bool{}
	for _, id := range networks {
		offered[id] = true
	}
	for _, p := range s.Policies {
		offered[p.Object] = offered[p.Object] || p.Target == "*"
	}
	var ours netipx.IPSetBuilder
	add := func(p netip.Prefix, pools []netip.Prefix) {
		if fsm.CheckPrefix("", p) == nil {
			ours.AddPrefix(p)
			t.prefixes = append(t.prefixes, shared.PlatformPrefix{Prefix: p, Source: source, Pools: pools})
		}
	}
	for _, pool := range s.SubnetPools {
		if offered[pool.ID] {
			for _, p := range pool.Prefixes {
				add(p, []netip.Prefix{p})
			}
		}
	}
	for _, n := range s.Subnets {
		t.trusted[n.ID] = offered[n.Network] || offered[n.SubnetPool]
		if offered[n.Network] && !offered[n.SubnetPool] {
			add(n.Prefix, poolsOf(&n))
		}
	}
	t.ours, _ = ours.IPSet() // the prefixes are valid
}

func poolsOf(n *cloud.Subnet) (pools []netip.Prefix) {
	for _, r := range n.Pools {
		pools = netipx.IPRangeFrom(r.Start, r.End).AppendPrefixes(pools)
	}
	const fitInObject = 300
	if len(pools) > fitInObject {
		return []netip.Prefix{n.Prefix}
	}
	slices.SortFunc(pools, netip.Prefix.Compare)
	return pools
}

func (t *topology) isExposed(port *cloud.Port) bool {
	return slices.ContainsFunc(port.FixedIPs, func(ip cloud.FixedIP) bool { return t.trusted[ip.Subnet] })
}

// accountOf returns the account of a project. A billing module may have given the project's VMs another owner than the platform's.
func (t *topology) accountOf(project string) string {
	if owners := t.owners[project]; len(owners) == 1 {
		for owner := range owners {
			return owner
		}
	}
	return projectAccount(project)
}

func projectAccount(project string) string { return platform.OpenStack + ":" + project }

// tapOf returns the name that Nova gives to a port's interface on the node.
func tapOf(port *cloud.Port) string { return "tap" + port.ID[:min(len(port.ID), 11)] }

// vmWith returns the VM into which a port is plugged, or nil. The tap decides, because a tenant can write any server's id into a port, and
// copy its MAC address.
func vmWith(view *fsm.View, port *cloud.Port) *fsm.VM {
	mac, err := fsm.ParseMAC(port.MAC)
	if err != nil {
		return nil
	}
	var plugged []*fsm.VM
	for vm := range view.VMsWithHardware(mac) {
		named := strings.HasSuffix(vm.ID, port.Device) && port.Device != "" // the id may have the prefix of its scope
		if !slices.ContainsFunc(vm.NICs, func(n fsm.NIC) bool {
			return n.MAC == mac && (n.Tap == tapOf(port) || !fsm.FixedTap(n.Tap) && named && vm.Owner == projectAccount(port.Project))
		}) {
			continue
		}
		if named { // a VM on a dead node may still show a port that has moved
			return vm
		}
		if vm.State == fsm.VMRunning || vm.State == fsm.VMMigrating {
			plugged = append(plugged, vm)
		}
	}
	if len(plugged) != 1 {
		return nil
	}
	return plugged[0]
}
