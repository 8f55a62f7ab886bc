// Package topology is a snapshot of a node's interfaces. It tells in which bridge and VLAN a port is, and sends frames into such a place.
package topology

import (
	"slices"
	"strings"

	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/bridgeport"
	"github.com/palisade/palisade/internal/node/links"
)

// Interfaces has the network interfaces of a node, by name and by index.
type Interfaces struct {
	Named   map[string]links.Link
	Indexed map[int]links.Link
	// Ports has the settings of bridge ports by index, if the caller has read them.
	Ports        map[int]bridgeport.Port
	FiltersVLANs bool // one of the bridges does
}

// PortOfNICs returns the port of the first of these NICs of a guest, "" if the guest has none of them.
func (i Interfaces) PortOfNICs(nics []fsm.NIC, macs []fsm.MAC) string {
	for _, n := range nics {
		if slices.Contains(macs, n.MAC) {
			return i.Port(n.Tap)
		}
	}
	return ""
}

// PhysicalNICs returns the NICs and bonds through which the packets of an interface leave the node. A bridge itself does not count the
// packets that it forwards for VMs.
func (i Interfaces) PhysicalNICs(index int) (names []string) {
	switch l := i.Indexed[index]; l.Kind {
	case "", "bond", "team":
		if l.Index != 0 {
			names = append(names, l.Name)
		}
	case "vlan":
		return i.PhysicalNICs(l.Lower)
	case "bridge":
		for _, port := range i.Indexed {
			if port.Master == index {
				names = append(names, i.PhysicalNICs(port.Index)...)
			}
		}
	}
	return names
}

// Has reports whether an interface exists.
func (i Interfaces) Has(name string) bool { return i.Named[name].Index != 0 }

// Master returns the bridge that an interface is a port of, "" if there is none.
func (i Interfaces) Master(name string) string {
	if l := i.Named[name]; l.MasterKind == "bridge" {
		return i.Indexed[l.Master].Name
	}
	return ""
}

// HasGuests reports whether a link's own bridge has other ports than the tunnel.
func (i Interfaces) HasGuests(bridge string) bool {
	index, number := i.Named[bridge].Index, state.NumberOf(bridge)
	for _, l := range i.Named {
		if index != 0 && l.Master == index && state.NumberOf(l.Name) != number {
			return true
		}
	}
	return false
}

// Port returns the interface that connects a guest with the bridge that the node's uplink is in too. That is the guest's own host
// interface, unless Proxmox VE's firewall has given the guest a bridge of its own: then it is the veth between the two bridges.
func (i Interfaces) Port(tap string) string {
	guest, found := strings.CutPrefix(i.Master(tap), "fwbr")
	if cable := firewallCable(guest); found && i.Has(cable) {
		return cable
	}
	return tap
}

// Replugged returns the place that an admin has chosen for the port of a NIC, "" if it is where the hypervisor usually puts it.
func (i Interfaces) Replugged(l *state.Link, port string) string {
	bridge, vlan := SplitPlace(l.Plugged)
	_, homeVLAN := SplitPlace(l.Home.Bridge)
	now, settings := i.PlaceOf(port), i.Ports[i.Named[port].Index]
	switch {
	case l.Plugged == "" || now == "" && state.NumberOf(i.Master(port)) == 0:
		return ""
	case now != "" && BridgeOf(now) != bridge:
		return now
	case vlan == 0 || !HasVLAN(settings) || settings.PVID == vlan || settings.PVID == homeVLAN:
		return ""
	}
	return PlaceName(bridge, settings.PVID) // the VLAN of a port can also be set while it is in the link's bridge
}

// LeftFirewall reports whether an interface in no bridge belongs into a firewall bridge of Proxmox VE. In the link's bridge, its packets
// would bypass that firewall.
func (i Interfaces) LeftFirewall(name string) bool {
	guest := strings.TrimPrefix(strings.TrimPrefix(name, "tap"), "veth")
	return i.Has(firewallCable(guest))
}

// New returns a snapshot of these interfaces, without the settings of bridge ports.
func New(all []links.Link) Interfaces {
	i := Interfaces{Named: make(map[string]links.Link, len(all)), Indexed: make(map[int]links.Link, len(all))}
	for _, l := range all {
		i.Named[l.Name], i.Indexed[l.Index] = l, l
		i.FiltersVLANs = i.FiltersVLANs || l.FiltersVLANs
	}
	return i
}

// firewallCable returns the outer veth of a Proxmox VE firewall bridge: fwpr100p0 for "100i0", whose bridge is fwbr100i0.
func firewallCable(guest string) string { return "fwpr" + strings.Replace(guest, "i", "p", 1) }

// HasVLAN reports whether somebody has chosen the VLAN of a port.
func HasVLAN(p bridgeport.Port) bool { return p.PVID != 0 && !p.Only(bridgeport.DefaultVLAN) }
