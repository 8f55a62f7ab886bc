package topology

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/links"
)

// A place is where a node is connected to a segment: a bridge, or one VLAN of a bridge that filters VLANs. It is written "br0" or
// "vmbr0/100". No interface can have the second name, so a version that does not know VLANs refuses such a link.

// PlaceName returns the name of a VLAN of a bridge, or of the bridge itself if vlan is 0.
func PlaceName(bridge string, vlan uint16) string {
	if vlan == 0 {
		return bridge
	}
	return bridge + "/" + strconv.Itoa(int(vlan))
}

// SplitPlace is the reverse of PlaceName. A text that does not end with a VLAN is the name of a bridge.
func SplitPlace(place string) (bridge string, vlan uint16) {
	const lastVLAN = 4094
	bridge, digits, _ := strings.Cut(place, "/")
	if n, err := strconv.ParseUint(digits, 10, 16); err == nil && n > 0 && n <= lastVLAN {
		return bridge, uint16(n)
	}
	return place, 0
}

// BridgeOf returns the bridge of a place.
func BridgeOf(place string) string {
	bridge, _ := SplitPlace(place)
	return bridge
}

// PlaceOf returns the place that a port's untagged frames enter. It is "" if the port is in no bridge of the node's own network: the
// bridge of a link or of Proxmox VE's firewall does not count.
func (i Interfaces) PlaceOf(port string) string {
	bridge := i.Master(port)
	switch {
	case state.NumberOf(bridge) != 0, strings.HasPrefix(bridge, "fwbr"):
		return ""
	case i.Named[bridge].FiltersVLANs:
		return PlaceName(bridge, i.Ports[i.Named[port].Index].PVID)
	}
	return bridge
}

// Entered returns the place that a received frame enters, or the interface if that is no bridge. It is "" for a frame that enters none,
// for example one with the tag of a VLAN that this node does not have.
func (i Interfaces) Entered(at ether.Ingress) string {
	on := i.Indexed[at.Index]
	if bridge := i.Indexed[on.Master]; bridge.FiltersVLANs {
		port := i.Ports[at.Index]
		vlan := cmp.Or(at.VLAN, port.PVID)
		if member, _ := port.Member(vlan); member && port.Forwards {
			return PlaceName(bridge.Name, vlan)
		}
		return ""
	}
	if at.Tagged || on.FiltersVLANs { // such a bridge does not know any more in which VLAN the frame was
		return ""
	}
	return on.Name
}

// HasPlace reports whether the node has the bridge of a place, and whether that filters VLANs exactly if the place has one.
func (i Interfaces) HasPlace(place string) bool {
	name, vlan := SplitPlace(place)
	bridge := i.Named[name]
	return bridge.Kind == "bridge" && state.NumberOf(name) == 0 && bridge.FiltersVLANs == (vlan != 0)
}

// PortsIn returns the ports of a place, ordered by name.
func (i Interfaces) PortsIn(place string) (ports []links.Link) {
	bridge, vlan := SplitPlace(place)
	master := i.Named[bridge].Index
	for _, l := range i.Indexed {
		if member, _ := i.Ports[l.Index].Member(vlan); master != 0 && l.Master == master && (vlan == 0 || member) {
			ports = append(ports, l)
		}
	}
	slices.SortFunc(ports, func(a, b links.Link) int { return cmp.Compare(a.Name, b.Name) })
	return ports
}

// guestPortName matches the names that hypervisors give to the ports of guests. The agent may not know such a guest yet.
var guestPortName = regexp.MustCompile(`^(vnet\d+|(tap|veth)\d+i\d+|fwpr\d+p\d+)$`)

// Uplinks returns the ports through which the segment of a place may go on beyond this node.
func (i Interfaces) Uplinks(place string, guests map[string][]fsm.NIC) []links.Link {
	ofGuests := map[string]bool{}
	for _, nics := range guests {
		for _, n := range nics {
			ofGuests[i.Port(n.Tap)] = true
		}
	}
	return slices.DeleteFunc(i.PortsIn(place), func(l links.Link) bool {
		return ofGuests[l.Name] || state.NumberOf(l.Name) != 0 || l.Kind == "dummy" || guestPortName.MatchString(l.Name)
	})
}

// SendIn sends frames into the segment of a place. A bridge that filters VLANs is seldom a member of its guests' VLANs, so there the frames
// are sent from the given ports of the place.
func (i Interfaces) SendIn(place string, ports []links.Link, frames ...ether.FrameFrom) (failed error) {
	bridge, vlan := SplitPlace(place)
	if vlan == 0 {
		return ether.Send(bridge, frames...)
	}
	if !i.HasPlace(place) {
		return fmt.Errorf("%s does not filter VLANs", bridge)
	}
	for _, l := range ports {
		port := i.Ports[l.Index]
		if !port.Forwards {
			continue
		}
		_, tagged := port.Member(vlan)
		var out []ether.FrameFrom
		for _, frame := range frames {
			out = append(out, func(from net.HardwareAddr) []byte {
				if number := state.NumberOf(l.Name); number != 0 { // both ends of a link have one address, and VXLAN drops frames from its own
					from = state.HardwareAddr(number, state.MACGuest)
				}
				if tagged {
					return ether.WithTag(frame(from), vlan)
				}
				return frame(from)
			})
		}
		failed = errors.Join(failed, ether.Send(l.Name, out...))
	}
	return failed
}

// Listen returns a listener for test frames.
func (i Interfaces) Listen() (*ether.Listener, error) {
	return ether.Listen(ether.TestType, i.FiltersVLANs)
}
