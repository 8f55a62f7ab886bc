package move

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/links"
)

// A node whose agent is dead can't name its VMs' segments or send test frames, but its VMs must be able to leave. They still run there,
// so their own frames show whether this node is in their segments.

// maxProbedPlaces limits the places into which probes for one NIC are sent. A trunk may have every VLAN.
const maxProbedPlaces = 32

// errEvacuated means that a guest's old node does not answer, and the guest comes without new links.
var errEvacuated = errors.New("the VM leaves a node that does not answer")

// askOldNode asks a guest's old node, which is in another subnet, for the guest's segments. If that node is silent, it returns errEvacuated
// or a refusal. A node that hangs leaves half of the time to look for the guest, and one that is only busy gets the rest afterwards.
func (m *mover) askOldNode(ctx context.Context, g feature.Guest, q protocol.HomeQuestion, o *outcome) (*protocol.HomeAnswer, error) {
	limited, cancel := context.WithTimeout(ctx, shareOf(ctx, 2, m.node.Distance.Call(minHearTime)))
	defer cancel()
	answer, silent := ask(limited, m, g.From, protocol.AskHome, q)
	if silent == nil || errors.Is(silent, protocol.ErrUnknownQuestion) {
		return answer, silent
	}
	note, _ := state.NoteOf(m.node.View(), g.ID)
	if vm, known := m.node.View().VM(g.ID); known && vm.Node == m.node.ID && note.Settled.Is(state.StayOf(vm)) {
		return nil, errEvacuated // the guest runs here, and it has been decided which of its NICs get links
	}
	timedOut := m.outOfTime(limited)
	unheard, err := m.unheardNICs(ctx, g.ID, q, o)
	if err != nil {
		return nil, errors.Join(silent, err)
	}
	if len(unheard) == 0 {
		o.unlinked = true
		return nil, errEvacuated
	}
	if timedOut {
		if answer, err := ask(ctx, m, g.From, protocol.AskHome, q); err == nil {
			return answer, nil
		}
	}
	if i := slices.IndexFunc(unheard, func(mac fsm.MAC) bool { return !note.Evacuation.Covers(g.From, mac, m.node.Now()) }); i >= 0 {
		return nil, fmt.Errorf("%w, and %s does not hear interface %v. Start the agent of %s, or drain that node and run "+
			`"palisade vm home %s NODE --bridge BRIDGE --mac %[3]v" to name a node in the VM's segment, `+
			`or "palisade vm home %[5]s --here --mac %[3]v" to migrate it without a tunnel`, silent, m.node.ID, unheard[i], g.From, g.ID)
	}
	why := g.From + " did not answer, and an admin has let the VM leave without a tunnel"
	o.unlinked, o.nics = true, append(o.nics, unheard...)
	o.offers = append(o.offers, state.Offer{Objection: state.Objection{Why: why, Doubt: true}, MACs: unheard})
	return nil, errEvacuated
}

// unheardNICs returns the NICs of a question that are not known to be in this node's segments, and notes the others in o.
func (m *mover) unheardNICs(ctx context.Context, vm string, q protocol.HomeQuestion, o *outcome) (unheard []fsm.MAC, err error) {
	earlier, _ := m.outcome(vm) // once the guest runs here, it can't be heard from outside any more
	if time.Since(earlier.at) > state.Recent {
		earlier.heard = nil
	}
	o.heard = map[fsm.MAC][]string{}
	for _, mac := range slices.SortedFunc(maps.Keys(q.NICs), func(a, b fsm.MAC) int { return slices.Compare(a[:], b[:]) }) {
		bridges, place := earlier.heard[mac], q.NICs[mac]
		if !hasBridgeOf(bridges, place) {
			if bridges, err = m.findNIC(ctx, vm, mac, place); err != nil {
				return nil, err
			}
		}
		o.heard[mac] = bridges
		if !hasBridgeOf(bridges, place) {
			unheard = append(unheard, mac)
		}
	}
	return append(unheard, q.Routed...), nil
}

// hasBridgeOf reports whether the bridge of a place is among some bridges. For the place "", any bridge counts.
func hasBridgeOf(bridges []string, place string) bool {
	if place == "" {
		return len(bridges) > 0
	}
	return slices.Contains(bridges, topology.BridgeOf(place))
}

// findNIC returns the bridges that a NIC's frames enter from an uplink. It sends probes, because an idle guest may send none for minutes.
// place is where the NIC's port is on this node, "" if it has none yet.
func (m *mover) findNIC(ctx context.Context, vm string, mac fsm.MAC, place string) (bridges []string, _ error) {
	view := m.node.View()
	if slices.ContainsFunc(state.VMsWithMAC(view, mac), func(other *fsm.VM) bool { return other.ID != vm && state.Runs(other) }) {
		return nil, nil // the frames may be those of the other VM
	}
	existing, err := m.lookAtVLANs()
	if err != nil {
		return nil, err
	}
	uplinks := uplinksByBridge(existing, maps.Collect(m.node.Guests()), place)
	probes := probesFor(mac, state.AddressesOf(view, vm, []fsm.MAC{mac}))
	l, err := ether.ListenFor(mac)
	if err != nil {
		return nil, err
	}
	defer func() { _ = l.Close() }()
	take := func(at ether.Ingress, _ []byte) (done bool) {
		if bridge := enteredBridge(existing, uplinks, at); bridge != "" && !slices.Contains(bridges, bridge) {
			bridges = append(bridges, bridge)
		}
		return len(bridges) == len(uplinks)
	}
	_, err = within(rounds, func() (bool, error) {
		if ctx.Err() != nil {
			return false, nil //nolint:nilerr // a NIC that was not heard in time is no failure
		}
		for _, at := range placesToProbe(existing, uplinks, place) {
			if err := existing.SendIn(at, existing.Uplinks(at, nil), probes...); err != nil {
				m.node.Log.Debug("a probe for a VM was not sent", "vm", vm, "place", at, "err", err)
			}
		}
		err := l.Read(time.Now().Add(protocol.HearTime), take)
		return len(bridges) > 0, err
	})
	return bridges, err
}

// enteredBridge returns the bridge whose guests get a frame that has arrived at an uplink, "" if there is none. Forwarding tables can't
// tell that: a bridge that does not filter VLANs also learns from tagged frames, which its guests ignore.
func enteredBridge(existing topology.Interfaces, uplinks map[string][]links.Link, at ether.Ingress) string {
	port, entered := existing.Indexed[at.Index].Name, existing.Entered(at)
	if entered == port { // the frame has no tag, and the port's bridge does not filter VLANs
		entered = existing.PlaceOf(port)
	}
	bridge := topology.BridgeOf(entered)
	if !existing.HasPlace(entered) || !slices.ContainsFunc(uplinks[bridge], func(l links.Link) bool { return l.Index == at.Index }) {
		return ""
	}
	return bridge
}

// uplinksByBridge returns the uplinks of the bridge of a place, or for "" those of all bridges of the node's own network that are up.
func uplinksByBridge(existing topology.Interfaces, guests map[string][]fsm.NIC, place string) map[string][]links.Link {
	all := map[string][]links.Link{}
	for name, l := range existing.Named {
		if l.Kind != "bridge" || l.Flags&unix.IFF_UP == 0 || place != "" && name != topology.BridgeOf(place) {
			continue
		}
		if uplinks := existing.Uplinks(name, guests); len(uplinks) > 0 && existing.PlaceOf(uplinks[0].Name) != "" {
			all[name] = uplinks
		}
	}
	return all
}

// placesToProbe returns the NIC's own place first, and then those that the uplinks lead to.
func placesToProbe(existing topology.Interfaces, uplinks map[string][]links.Link, own string) (places []string) {
	add := func(place string) {
		if len(places) < maxProbedPlaces && existing.HasPlace(place) && !slices.Contains(places, place) {
			places = append(places, place)
		}
	}
	add(own)
	bridges := slices.Sorted(maps.Keys(uplinks))
	for _, bridge := range bridges {
		add(bridge)
	}
	for _, bridge := range bridges {
		for _, l := range uplinks[bridge] {
			for _, r := range existing.Ports[l.Index].VLANs {
				for vlan := r.First; vlan <= r.Last && len(places) < maxProbedPlaces; vlan++ {
					add(topology.PlaceName(bridge, vlan))
				}
			}
		}
	}
	return places
}

// probesFor returns frames that make a NIC answer.
func probesFor(mac fsm.MAC, addresses []netip.Addr) []ether.FrameFrom {
	probes := []ether.FrameFrom{ether.Echo(mac)}
	for _, a := range addresses {
		if a.Is4() {
			probes = append(probes, func(from net.HardwareAddr) []byte {
				return ether.Probe(from, ether.Neighbour{Address: a, MAC: mac})
			})
		}
	}
	return probes
}
