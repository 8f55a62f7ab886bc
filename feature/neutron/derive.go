package neutron

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/feature/neutron/internal/cloud"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// deriver decides who holds each address of a snapshot. It does no I/O.
type deriver struct {
	*topology
	out *assignments
	// users has, by port, the VMs that use it as a virtual address, as keepalived does: their own ports have it as an address pair.
	users map[string][]*fsm.VM
}

// derive returns the assignments that a snapshot implies. networks are trusted besides those that all projects may use.
func derive(view *fsm.View, s *cloud.Snapshot, networks []string) *assignments {
	d := deriver{topology: newTopology(view, s, networks), users: map[string][]*fsm.VM{}}
	d.out = &assignments{vms: map[string][]fsm.Assignment{}, accounts: map[string][]shared.AccountAddress{}, prefixes: d.prefixes}
	for i := range s.Ports {
		d.addPairs(&s.Ports[i])
	}
	routers := d.routerAccounts(s)
	// A tenant's own external network can have any floating address. Only the port of the real one is in a trusted subnet.
	genuine := map[netip.Addr]string{}
	for i := range s.Ports {
		switch port := &s.Ports[i]; {
		case d.vmOf[port.ID] == nil && port.DeviceOwner == cloud.OwnerFloatingIP:
			for _, ip := range port.FixedIPs {
				if d.trusted[ip.Subnet] {
					genuine[ip.Address] = port.Device
				}
			}
		case d.vmOf[port.ID] == nil && port.DeviceOwner == cloud.OwnerGateway:
			d.addGateway(port, routers[port.Device])
		default:
			d.addFixed(port)
		}
	}
	for _, f := range s.FloatingIPs {
		if genuine[f.Address] == f.ID {
			d.addFloating(&f)
		}
	}
	return d.out
}

func single(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) }

func (d *deriver) assign(vm *fsm.VM, p netip.Prefix, use fsm.AddressUse) {
	d.out.vms[vm.ID] = append(d.out.vms[vm.ID], fsm.Assignment{Prefix: p, Use: use})
}

func (d *deriver) assignToAccount(account string, a netip.Addr, translated bool) {
	if !d.view.Private(single(a)) {
		d.out.accounts[account] = append(d.out.accounts[account], shared.AccountAddress{Prefix: single(a), Translated: translated})
	}
}

// allow lets a VM send from addresses that its tenant has chosen. Anti-spoofing allows an address on all interfaces of a VM, so a VM with
// an interface in the hoster's networks gets only private addresses this way.
func (d *deriver) allow(vm *fsm.VM, p netip.Prefix) {
	if !d.exposed[vm.ID] || d.view.Private(p) && !d.ours.OverlapsPrefix(p) {
		d.assign(vm, p, fsm.UseAllowed)
	}
}

// holdersOf returns the VMs that use a port.
func (d *deriver) holdersOf(port string) []*fsm.VM {
	if vm := d.vmOf[port]; vm != nil {
		return append(slices.Clip(d.users[port]), vm)
	}
	return d.users[port]
}

func (d *deriver) addPairs(port *cloud.Port) {
	vm := d.vmOf[port.ID]
	if vm == nil {
		return
	}
	for _, pair := range port.Pairs {
		p := pair.Prefix()
		switch other := d.portAt[location{port.Network, p.Addr()}]; {
		case p.IsSingleIP() && other != nil && other.Project == port.Project:
			d.users[other.ID] = append(d.users[other.ID], vm)
		case p.IsValid():
			d.allow(vm, p)
		}
	}
}

func (d *deriver) addFixed(port *cloud.Port) {
	holders := d.holdersOf(port.ID)
	for _, ip := range port.FixedIPs {
		for _, vm := range holders {
			if d.trusted[ip.Subnet] {
				d.assign(vm, single(ip.Address), fsm.UseOnNIC)
			} else {
				d.allow(vm, single(ip.Address))
			}
		}
		infrastructure := port.Project == "" || strings.HasPrefix(port.DeviceOwner, "network:")
		if len(holders) == 0 && d.trusted[ip.Subnet] && !infrastructure { // a load balancer, a shelved server or a reserved address
			d.assignToAccount(d.accountOf(port.Project), ip.Address, false)
		}
	}
}

func (d *deriver) addFloating(f *cloud.FloatingIP) {
	holders := d.holdersOf(f.Port)
	for _, vm := range holders {
		d.assign(vm, single(f.Address), fsm.UseTranslated)
	}
	if len(holders) == 0 {
		d.assignToAccount(d.accountOf(f.Project), f.Address, true)
	}
}

func (d *deriver) addGateway(port *cloud.Port, accounts map[string]bool) {
	for _, ip := range port.FixedIPs {
		if d.trusted[ip.Subnet] {
			for account := range accounts {
				d.assignToAccount(account, ip.Address, true)
			}
		}
	}
}

// routerAccounts returns, by router, the accounts with VMs behind it, or else its own. Neutron lets no tenant make an interface port for
// another project's router.
func (d *deriver) routerAccounts(s *cloud.Snapshot) map[string]map[string]bool {
	accounts := map[string]map[string]bool{}
	for _, r := range s.Routers {
		accounts[r.ID] = map[string]bool{}
	}
	interfaces := []string{"network:router_interface", "network:router_interface_distributed", "network:ha_router_replicated_interface"}
	for i := range s.Ports {
		if port := &s.Ports[i]; accounts[port.Device] != nil && slices.Contains(interfaces, port.DeviceOwner) {
			maps.Copy(accounts[port.Device], d.owners[port.Network])
		}
	}
	for _, r := range s.Routers {
		if len(accounts[r.ID]) == 0 {
			accounts[r.ID][d.accountOf(r.Project)] = true
		}
	}
	return accounts
}
