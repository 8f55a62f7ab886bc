package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

// A hypervisor puts a NIC into its usual place at each start, and libvirtd also when it restarts itself. The NIC then goes back into the
// bridge of its link. Any other place is the decision of an admin, for example a quarantine, and ends the link.

// plugs is what the loop of a mover remembers about the ports of guests with links.
type plugs struct {
	first  map[uint32]string // by link: the value of Link.Plugged, until the state has it
	linked map[nic]bool      // NICs that were in the bridge of their link at the last look
	new    map[int]time.Time // by ifindex: when the port began to wait for its VLAN
}

// vlanTime is how long a hypervisor gets to set the VLAN of a port that it has put into a bridge.
const vlanTime = 300 * time.Millisecond

// followAdmins notes what hypervisors and admins do with the ports of guests that have links to this node. It returns the guests without
// the NICs that must stay where they are.
func (m *mover) followAdmins(ctx context.Context, links []state.StoredLink, existing topology.Interfaces,
	guests map[string][]fsm.NIC) map[string][]fsm.NIC {
	before, movable := m.plugs, maps.Clone(guests)
	m.plugs = plugs{first: map[uint32]string{}, linked: map[nic]bool{}, new: map[int]time.Time{}}
	for vm, nics := range guests {
		for _, n := range nics {
			own := state.FilterLinks(links, func(l *state.StoredLink) bool { return l.VM == vm && slices.Contains(l.MACs, n.MAC) })
			if len(own) > 0 && !m.followNIC(ctx, &own[len(own)-1], existing, n, &before) {
				movable[vm] = slices.DeleteFunc(slices.Clone(movable[vm]), func(o fsm.NIC) bool { return o.MAC == n.MAC })
			}
		}
	}
	return movable
}

// followNIC is followAdmins for one NIC. It reports whether the NIC may be put into the bridge of its link.
func (m *mover) followNIC(ctx context.Context, l *state.StoredLink, existing topology.Interfaces, n fsm.NIC, before *plugs) bool {
	port, c := existing.Port(n.Tap), nic{l.VM, n.MAC}
	index, place := existing.Named[port].Index, existing.PlaceOf(port)
	wasLinked := before.linked[c] && index != 0
	m.plugs.linked[c] = wasLinked || state.NumberOf(existing.Master(port)) != 0
	if strings.HasPrefix(existing.Master(port), "fwbr") { // Proxmox VE has not made the veth pair of its firewall bridge yet
		return false
	}
	if existing.Named[topology.BridgeOf(place)].FiltersVLANs && !topology.HasVLAN(existing.Ports[index]) {
		if m.plugs.new[index] = cmp.Or(before.new[index], time.Now()); time.Since(m.plugs.new[index]) < vlanTime {
			time.AfterFunc(vlanTime/10, func() { loop.Wake(m.wake) })
			m.plugs.first[l.Number] = before.first[l.Number]
			return false
		}
	}
	plugged := cmp.Or(l.Plugged, before.first[l.Number])
	if plugged == "" && wasLinked && existing.HasPlace(l.Home.Bridge) { // the stored link lacks Plugged, but its NIC is connected
		plugged = l.Home.Bridge
	}
	plugged = cmp.Or(plugged, place)
	m.plugs.first[l.Number] = plugged
	isolated := l.Settings.Isolated || existing.Ports[index].Isolated
	if m.caughtUp() && (plugged != l.Plugged || isolated != l.Settings.Isolated) {
		m.tasks.Try(ctx, taskAmend+l.ID(), func(ctx context.Context) error {
			return m.amendLink(ctx, l.Number, func(now *state.Link) { now.Plugged, now.Settings.Isolated = plugged, isolated })
		})
	}
	judged := l.Link
	judged.Plugged = plugged
	if chosen := existing.Replugged(&judged, port); chosen != "" {
		m.tasks.Try(ctx, taskReplug+l.ID(), func(ctx context.Context) error { return m.endHome(ctx, c, chosen) })
		return false
	}
	// A VM that runs without a link would lose its network if it were put on a link that does not work.
	return !l.Wanted || m.works(l.Number) || m.node.Now().Sub(l.Since) > state.IdleTime
}

// endHome ends the links of a NIC that an admin has put into another place.
func (m *mover) endHome(ctx context.Context, c nic, place string) error {
	view := m.node.View()
	vm, known := view.VM(c.vm)
	if !known || vm.Node != m.node.ID || !m.caughtUp() { // a migration to here may still be aborted
		return nil
	}
	note, old := state.NoteOf(view, vm.ID)
	note.End(vm, state.Links(view), c.mac, place)
	if _, err := m.node.Commit(ctx, m.actor(), state.NoteKind.Put(vm.ID, note, old)); err != nil {
		return fmt.Errorf("VM %s is in %s now, and its tunnel has not ended: %w", vm.ID, place, err)
	}
	m.node.Log.Info("a VM was put into another bridge or VLAN, which ends its tunnel", "vm", vm.ID, "bridge", place)
	return nil
}

// release takes the NICs whose links have ended out of the links' bridges.
func (m *mover) release(view *fsm.View, existing topology.Interfaces, guests map[string][]fsm.NIC) (failed error) {
	for vm, nics := range guests {
		for _, n := range nics {
			port := existing.Port(n.Tap)
			number := state.NumberOf(existing.Master(port))
			if number == 0 {
				continue
			}
			note, _ := state.NoteOf(view, vm)
			if e := note.Ending(number, n.MAC); e != nil {
				failed = errors.Join(failed, m.kernel.Attach(port, e.Place, e.Settings))
			}
		}
	}
	return failed
}
