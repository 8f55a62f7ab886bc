package move

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/move/internal/bridgeport"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/fsm"
)

// device is a network interface that a link needs on a node.
type device struct {
	name   string
	number uint32 // of the link
	bridge bool   // otherwise a tunnel, or one end of a veth pair
	note   string // for people
	// mtu and path are only for tunnels.
	mtu    int
	master string // the bridge that it is a port of
	path   path
	// vlan and settings are those of a tunnel at home.
	vlan     uint16
	settings bridgeport.Settings
	// gateway is set if the node routes the VM. Then the tunnel is not a port of a bridge.
	gateway *state.Gateway
	// peer is the other end of a veth pair; "" for other interfaces.
	peer string
}

// path has the addresses and the port of the VXLAN packets to the other end of a link.
type path struct {
	local, remote netip.Addr
	port          uint16
}

// devices returns the interfaces that a node needs for its links, masters before their ports.
func devices(node string, all []state.StoredLink) []device {
	var need []device
	for i := range all {
		l := &all[i]
		pv := device{name: l.TunnelName(), number: l.Number, mtu: l.MTU, note: feature.LinkAlias + l.VM}
		switch node {
		case l.Away.Node:
			pv.master, pv.path = l.SegmentName(), path{local: l.Away.Address, remote: l.Home.Address, port: l.Port}
			need = append(need, device{name: l.SegmentName(), number: l.Number, bridge: true, note: pv.note}, pv)
			if l.Second != nil {
				cable := device{name: l.CableName(), number: l.Number, note: pv.note, master: l.SegmentName(), peer: l.PlugName()}
				plug := device{name: cable.peer, number: l.Number, note: pv.note, master: l.Second.Bridge, peer: cable.name}
				need = append(need, cable, plug)
			}
		case l.Home.Node:
			pv.path, pv.gateway = path{local: l.Home.Address, remote: l.Away.Address, port: l.Port}, l.Gateway
			if l.Gateway == nil {
				pv.master, pv.vlan = topology.SplitPlace(l.Home.Bridge)
				pv.settings = tunnelSettings(l.Settings)
			}
			need = append(need, pv)
		}
	}
	return need
}

// tunnelSettings returns the settings that a tunnel needs in the place of a VM's port. The bridge must learn the VM's address at the
// tunnel, and find the VM again after it has forgotten that, so nftables rules enforce fixed addresses instead, see fixMACs.
func tunnelSettings(port bridgeport.Settings) bridgeport.Settings {
	if port.FixedMACs {
		port.FixedMACs, port.NoUnicastFlood = false, false
	}
	return port
}

// placement says which port belongs in which bridge.
type placement struct{ port, bridge string }

// placements returns the ports of guests on the away node that are not in the bridge of their link. A port stays in the bridge of an older
// link until the function works returns true for the new link: otherwise a failed takeover would cost the VM a connection that it still
// has. A port that is in no bridge is left to its hypervisor, unless it is among the abandoned ones.
func placements(
	node string, all []state.StoredLink, existing topology.Interfaces, guests map[string][]fsm.NIC, abandoned []string,
	works func(number uint32) bool,
) []placement {
	var wrong []placement
	for vm, nics := range guests {
		for _, n := range nics {
			port := existing.Port(n.Tap)
			mine := state.FilterLinks(all, func(l *state.StoredLink) bool {
				return l.Away.Node == node && l.VM == vm && slices.Contains(l.MACs, n.MAC)
			})
			if len(mine) == 0 {
				continue
			}
			in, best := existing.Master(port), mine[len(mine)-1]
			present := slices.IndexFunc(mine, func(l state.StoredLink) bool { return l.SegmentName() == in })
			routed := best.Gateway != nil && existing.Has(port) // such a VM's interface is never put into a bridge by its hypervisor
			movable := in != "" || routed || slices.Contains(abandoned, port)
			if !movable || best.SegmentName() == in || present >= 0 && !works(best.Number) {
				continue
			}
			if existing.Has(best.SegmentName()) {
				wrong = append(wrong, placement{port, best.SegmentName()})
			}
		}
	}
	slices.SortFunc(wrong, func(a, b placement) int { return strings.Compare(a.port, b.port) })
	return wrong
}

// surplus returns the interfaces of links that a node does not need. A bridge that a guest is still connected to stays, with its tunnel,
// whatever the state says: it may be the guest's only connection.
func surplus(need []device, existing topology.Interfaces) []device {
	var extra []device
	for name := range existing.Named {
		number := state.NumberOf(name)
		needed := slices.ContainsFunc(need, func(d device) bool { return d.name == name })
		if number != 0 && !needed && (state.IsTester(name) || !existing.HasGuests(fmt.Sprint(state.SegmentPrefix, number))) {
			extra = append(extra, device{name: name, number: number, bridge: strings.HasPrefix(name, state.SegmentPrefix)})
		}
	}
	slices.SortFunc(extra, func(a, b device) int { return strings.Compare(a.name, b.name) })
	return extra
}
