package restrict

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
)

// A node that routes a packet into a bridge translates its source before the bridge's rules see it. To judge the true sender, rules must
// recognize the receiver earlier, by the interface to which the packet is routed and by its destination.

// GuestAddress is an address that the hypervisor or staff have given to a guest.
type GuestAddress struct {
	Addr      netip.Addr `json:"addr"`
	MAC       fsm.MAC    `json:"mac,omitzero"`        // of its NIC; zero if that is not known
	Exclusive bool       `json:"exclusive,omitempty"` // see fsm.View.Exclusive
}

func addressesOfNICs(nics []fsm.NIC) (all []GuestAddress) {
	for _, n := range nics {
		for _, a := range n.Addresses {
			if !n.Hinted() && !a.IsLinkLocalUnicast() {
				all = append(all, GuestAddress{Addr: a, MAC: n.MAC})
			}
		}
	}
	return all
}

// addressesOf leaves out hints, which a customer can invent, and protected addresses.
func addressesOf(view *fsm.View, vm *fsm.VM, nics []fsm.NIC) []GuestAddress {
	all := addressesOfNICs(nics)
	for _, p := range vm.OwnAddresses() {
		if p.IsSingleIP() && !slices.ContainsFunc(all, func(a GuestAddress) bool { return a.Addr == p.Addr() }) {
			all = append(all, GuestAddress{Addr: p.Addr()})
		}
	}
	_, protectedVM := view.ProtectedVMs()[vm.ID]
	all = slices.DeleteFunc(all, func(a GuestAddress) bool {
		_, protected := view.Protecting(netip.PrefixFrom(a.Addr, a.Addr.BitLen()))
		return protected && !protectedVM
	})
	for i, a := range all {
		all[i].Exclusive = view.Exclusive(vm, netip.PrefixFrom(a.Addr, a.Addr.BitLen()))
	}
	return all
}

// Routes returns the guests on bridges, by the matches for the packets that this node routes to them. It leaves out an address that may
// belong to another machine behind the same interface.
func (p *Plan[T]) Routes() map[NICMatch]string {
	routes, ambiguous, ofPort := map[NICMatch]string{}, []NICMatch(nil), entrancesOf(p.Links)
	for id, g := range p.Guests {
		nics := slices.DeleteFunc(slices.Clone(g.NICs), fsm.NIC.Hinted)
		for _, n := range nics {
			if !slices.ContainsFunc(g.Matches, func(c NICMatch) bool { return c.Key == ByInterface && c.Element == n.Tap }) {
				continue
			}
			for _, match := range ofPort[n.Tap].matchesFor(g.Addresses, n.MAC, len(nics) == 1) {
				if other, taken := routes[match]; taken && other != id {
					ambiguous = append(ambiguous, match)
				}
				routes[match] = id
			}
		}
	}
	for _, match := range ambiguous {
		delete(routes, match)
	}
	return routes
}

// entrances are the interfaces through which the node can route packets to the ports of a bridge.
type entrances struct {
	names    []string
	segments bool // the bridge has VLANs, each of which can have the same private addresses
}

// matchesFor returns the matches for the addresses of one NIC.
func (d entrances) matchesFor(addresses []GuestAddress, nic fsm.MAC, onlyNIC bool) (matches []NICMatch) {
	for _, a := range addresses {
		if ofNIC := a.MAC == nic || a.MAC == (fsm.MAC{}) && onlyNIC; a.Exclusive || ofNIC && !d.segments {
			for _, name := range d.names {
				matches = append(matches, NICMatch{Key: byFamily(a.Addr, BySharedIPv4, BySharedIPv6), Element: name + " . " + a.Addr.String()})
			}
		}
	}
	return matches
}

// entrancesOf returns the entrances by the names of the ports of bridges and of Open vSwitch.
func entrancesOf(all []Link) map[string]entrances {
	ofBridge, masters, firewalls := map[int]entrances{}, map[string]int{}, map[int]string{}
	ofSwitch := entrances{segments: true}
	for _, l := range all {
		masters[l.Name] = l.Master
		switch guest, isFirewall := strings.CutPrefix(l.Name, "fwbr"); {
		case l.Kind == "bridge" && isFirewall: // Proxmox VE connects fwbr100i0 to the guest's bridge by fwpr100p0
			firewalls[l.Index] = "fwpr" + strings.Replace(guest, "i", "p", 1)
		case l.Kind == "bridge":
			ofBridge[l.Index] = entrances{[]string{l.Name}, l.FiltersVLANs}
		case l.Kind == "openvswitch" && l.Name != "ovs-system":
			ofSwitch.names = append(ofSwitch.names, l.Name)
		}
	}
	for _, l := range all {
		if d := ofBridge[l.Lower]; d.segments {
			ofBridge[l.Lower] = entrances{append(d.names, l.Name), true}
		}
	}
	byPort := map[string]entrances{}
	for _, l := range all {
		switch cable, behindFirewall := firewalls[l.Master]; {
		case behindFirewall:
			byPort[l.Name] = ofBridge[masters[cable]]
		case l.MasterKind == "openvswitch":
			byPort[l.Name] = ofSwitch
		case l.Master != 0:
			byPort[l.Name] = ofBridge[l.Master]
		}
	}
	return byPort
}
