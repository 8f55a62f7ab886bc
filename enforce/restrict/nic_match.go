package restrict

import (
	"fmt"
	"iter"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/links"
)

// Venet is the interface that the containers of OpenVZ share.
const Venet = "venet0"

const maxNameBytes = 15 // of a network interface

// Guest is a VM of this node, as rules see it.
type Guest struct {
	Here    bool         `json:"here,omitempty"` // it runs on this node, or is arriving
	NICs    []fsm.NIC    `json:"nics,omitempty"`
	Devices []fsm.Device `json:"devices,omitempty"`
	Matches []NICMatch   `json:"cards,omitempty"`
	AtBoot  []NICMatch   `json:"at_boot,omitempty"` // the same matches without names of interfaces, except fixed taps
	Unseen  string       `json:"unseen,omitempty"`  // why rules miss some of its packets
	// Addresses are those for Plan.Routes; only with Definition.BeforeNAT.
	Addresses []GuestAddress `json:"addresses,omitempty"`
}

// NICMatch says how rules recognize the packets of a VM's NIC.
type NICMatch struct {
	Key     Key
	Element string // the value of the key, as an element of a set
	Network string `json:",omitempty"` // see fsm.NIC
	Device  int    `json:",omitempty"` // index of the interface, if it exists and needs chains of its own
}

// Family returns the family of the tables that see the NIC's packets.
func (c NICMatch) Family() table.Family {
	switch c.Network {
	case fsm.NetworkRouted:
		return table.Inet
	case fsm.NetworkMacvtap, fsm.NetworkOpenVSwitch:
		return table.Netdev
	default:
		return table.Bridge
	}
}

// CountsHeader reports whether counters include the Ethernet header of the NIC's packets in a direction, as they do on a device's egress.
func (c NICMatch) CountsHeader(d fsm.Direction) bool {
	return c.Network == fsm.NetworkMacvtap && d == fsm.Out || c.Network == fsm.NetworkOpenVSwitch && d == fsm.In
}

// Unseen returns why rules miss packets of a VM with these interfaces, "" if they see all.
func Unseen(nics ...fsm.NIC) string {
	for _, n := range nics {
		if why := unseen(n); why != "" {
			return why
		}
	}
	return ""
}

// Seen reports whether rules see any packet of a VM with these interfaces.
func Seen(nics []fsm.NIC) bool {
	return slices.ContainsFunc(nics, func(n fsm.NIC) bool { return unseen(n) == "" && len((&host{}).matchesOf(n)) > 0 })
}

func unseen(n fsm.NIC) string {
	if !n.Enforceable() || n.Network == fsm.NetworkUserspace {
		return fmt.Sprintf("packets of its interface %v (%s) do not pass the rules of its node", n.MAC, n.Network)
	}
	return ""
}

// SharedTaps returns the host interfaces that several of the given VMs have.
func SharedTaps(guests iter.Seq2[string, []fsm.NIC]) map[string]bool {
	_, shared := tapsOf(guests, 0)
	return shared
}

// tapsOf returns the results of tapOwners and SharedTaps. count is about the number of guests.
func tapsOf(guests iter.Seq2[string, []fsm.NIC], count int) (owners map[string]string, shared map[string]bool) {
	owners, shared = make(map[string]string, count), map[string]bool{}
	for id, nics := range guests {
		for _, n := range nics {
			if other, taken := owners[n.Tap]; taken && other != id {
				shared[n.Tap] = true
			}
			owners[n.Tap] = id
		}
	}
	return owners, shared
}

// tapOwners returns the ids of the given VMs by the names of their host interfaces.
func tapOwners(guests iter.Seq2[string, []fsm.NIC]) map[string]string {
	owners, _ := tapsOf(guests, 0)
	return owners
}

// host has what decides how rules see the NICs of a node.
type host struct {
	*State
	shared map[string]bool
	owners map[string]string // see tapOwners
	links  map[string]links.Link
}

func hostOf(s *State, interfaces []Link) *host {
	h := &host{State: s, links: make(map[string]links.Link, len(interfaces))}
	h.owners, h.shared = tapsOf(s.Local.NICs.All(), s.Local.NICs.Len())
	for _, l := range interfaces {
		h.links[l.Name] = l.Link
	}
	return h
}

// guestsOf returns VMs of this node by their ids.
func guestsOf(s *State, vms []*fsm.VM, interfaces []Link) map[string]Guest {
	guests := make(map[string]Guest, len(vms))
	if len(vms) == 0 {
		return guests
	}
	h := hostOf(s, interfaces)
	for _, vm := range vms {
		guests[vm.ID] = h.guest(vm)
	}
	return guests
}

func (h *host) guest(vm *fsm.VM) (g Guest) {
	if g.NICs, g.Here = h.Local.NICs.Lookup(vm.ID); !g.Here {
		g.NICs = vm.NICs
	}
	g.Devices = h.Local.Devices.Get(vm.ID)
	if h.withAddresses {
		g.Addresses = addressesOf(h.View, vm, g.NICs)
	}
	runs := vm.Node == h.Local.Node && vm.State == fsm.VMRunning
	for _, n := range g.NICs {
		if g.Here && !n.Hinted() {
			n.Network = h.networkOf(n)
		}
		g.AtBoot = append(g.AtBoot, h.matchesAtBoot(vm, n)...)
		if !g.Here || n.Hinted() {
			continue
		}
		if why := unseen(n); why != "" {
			g.Unseen = why
			continue
		}
		matches := h.matchesOf(n)
		g.Matches = append(g.Matches, matches...)
		// Until the hypervisor names a tap, the agent may list the same NIC a second time, with the tap that it has found itself.
		listedAgain := slices.ContainsFunc(g.NICs, func(o fsm.NIC) bool { return o.MAC == n.MAC && n.Tap == "" && o.Tap != "" })
		if len(matches) == 0 && runs && !listedAgain && !onVenet(n) { // on venet, a container without addresses has no packets
			g.Unseen = fmt.Sprintf("the node's interface for %v is not known, or other VMs have it, too", n.MAC)
		}
	}
	return g
}

// networkOf returns the kind of network of a NIC. The kernel knows of a device earlier than the hypervisor's report does.
func (h *host) networkOf(n fsm.NIC) string {
	switch l := h.links[n.Tap]; {
	case l.Kind == "macvtap":
		return fsm.NetworkMacvtap
	case l.MasterKind == "openvswitch":
		return fsm.NetworkOpenVSwitch
	case n.Network == "" && l.Index != 0 && (l.Master == 0 || l.MasterKind == "vrf"): // an agent's first report may name no networks
		return fsm.NetworkRouted
	}
	return n.Network
}

func onVenet(n fsm.NIC) bool { return n.Tap == Venet || n.Tap == "" && n.MAC == fsm.MAC{} }

// matchesOf matches a NIC by its interface. If others share that, it returns a match for each address on the interface.
func (h *host) matchesOf(n fsm.NIC) (matches []NICMatch) {
	if n.Hinted() {
		return nil
	}
	if onVenet(n) {
		n.Tap, n.Network = Venet, fsm.NetworkRouted
	}
	if n.Tap == "" || len(n.Tap) > maxNameBytes {
		return nil
	}
	match := NICMatch{Key: ByInterface, Element: n.Tap, Network: n.Network}
	if n.OnDevice() {
		match.Device = h.links[n.Tap].Index
	}
	if n.Tap != Venet && !h.shared[n.Tap] {
		return []NICMatch{match}
	}
	for _, a := range n.Addresses {
		match.Key, match.Element = byFamily(a, BySharedIPv4, BySharedIPv6), n.Tap+" . "+a.String()
		matches = append(matches, match)
	}
	return matches
}

// matchesAtBoot matches a NIC by its fixed tap, or by the addresses that no other VM has. Rules can't see the MAC address to which a packet
// is routed, so a routed NIC is also recognized by its VM's IP addresses.
func (h *host) matchesAtBoot(vm *fsm.VM, n fsm.NIC) (matches []NICMatch) {
	if n.Hinted() || unseen(n) != "" || n.OnDevice() { // no chain can be attached to a device before it exists
		return nil
	}
	if owner, inUse := h.owners[n.Tap]; fsm.FixedTap(n.Tap) && !h.shared[n.Tap] && (!inUse || owner == vm.ID) {
		return []NICMatch{{Key: ByInterface, Element: n.Tap, Network: n.Network}}
	}
	if h.View.ExclusiveMAC(vm.ID, n) && (n.Tap == "" || !h.shared[n.Tap]) {
		matches = append(matches, NICMatch{Key: ByMAC, Element: n.MAC.String(), Network: n.Network})
	}
	mayBeRouted := n.Network == "" && !onVenet(n) && h.ofAnyVM // the state has no network for a stopped VM
	if n.Network != fsm.NetworkRouted && !onVenet(n) && !mayBeRouted {
		return matches
	}
	for _, p := range vm.OwnAddresses() {
		if p.IsSingleIP() && h.View.Exclusive(vm, p) && (!mayBeRouted || !h.hasOtherVM(p, vm)) {
			matches = append(matches, NICMatch{Key: byFamily(p.Addr(), ByIPv4, ByIPv6), Element: p.Addr().String(), Network: fsm.NetworkRouted})
		}
	}
	return matches
}

// hasOtherVM reports whether an address belongs to another VM too. A stopped VM keeps the addresses that have gone to others.
func (h *host) hasOtherVM(p netip.Prefix, vm *fsm.VM) bool {
	for other := range h.View.VMsWithin(p) {
		if other.ID != vm.ID {
			return true
		}
	}
	return false
}

func byFamily(a netip.Addr, v4, v6 Key) Key {
	if a.Is4() {
		return v4
	}
	return v6
}
