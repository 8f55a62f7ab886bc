package move

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/retry"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/text"
	"github.com/palisade/palisade/internal/util/wan"
)

// receive connects guests that Arriving has not connected: they have started here, or the agent did not run when they came. It also
// records what was decided about a guest, once the guest runs here. Until then its migration may be aborted.
func (m *mover) receive(ctx context.Context) {
	view, present, tried := m.node.View(), map[string]bool{}, map[string]bool{}
	existing := topology.New(m.node.Links.All())
	here := situation{view: view, links: state.Links(view), existing: existing, now: m.node.Now()}
	for id, nics := range m.node.Guests() {
		vm, known := view.VM(id)
		plugged := slices.ContainsFunc(nics, func(n fsm.NIC) bool { return existing.Has(n.Tap) })
		if present[id] = plugged || known && vm.Destination == m.node.ID; !known || !plugged {
			continue
		}
		o, decided := m.outcome(id)
		g := feature.Guest{ID: id, Name: vm.Name, NICs: nics}
		switch {
		case vm.Destination == m.node.ID && o.waits && inBridges(view, id, existing, nics):
			g.From = vm.Node
		case vm.Node != m.node.ID || !state.Runs(vm):
			continue
		case decided && !o.waits && !o.recorded:
			m.tasks.Try(ctx, taskRecord+id, func(ctx context.Context) error { return m.record(ctx, id) })
			continue
		default:
			var needed bool
			if g.From, needed = here.needsArrival(vm, nics, decided && !o.waits); !needed {
				continue
			}
		}
		tried[taskArrive+id] = true
		m.tasks.Try(ctx, taskArrive+id, func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, m.node.Distance.Sequence(protocol.ArriveTime, wan.ArrivalRoundTrips))
			defer cancel()
			err := m.arrive(ctx, g)
			if errors.Is(err, errSilentNeighbour) && !mayNeedOldNode(existing, nics) {
				return retry.ErrLater // nothing suggests that the VM is cut off, and the silent node is reported anyway
			}
			return err
		})
	}
	m.tasks.Keep(func(name string, done bool) bool {
		return !done && (!strings.HasPrefix(name, taskArrive) || tried[name])
	})
	m.extras.Keep(func(_ string, done bool) bool { return !done })
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.outcomes, func(id string, o outcome) bool { // the state hears of a guest later than libvirt's hook
		return !present[id] && (o.recorded || time.Since(o.at) > retry.ForgetAfter)
	})
}

// mayNeedOldNode reports whether a NIC is routed or in a tunnel's bridge, so that its packets may still go through another node.
func mayNeedOldNode(existing topology.Interfaces, nics []fsm.NIC) bool {
	return slices.ContainsFunc(nics, func(n fsm.NIC) bool {
		return n.Network == fsm.NetworkRouted || state.NumberOf(existing.Master(existing.Port(n.Tap))) != 0
	})
}

func inBridges(view *fsm.View, vm string, existing topology.Interfaces, nics []fsm.NIC) bool {
	return !slices.ContainsFunc(nics, func(n fsm.NIC) bool {
		routed := n.Network == fsm.NetworkRouted || state.Network(view, vm, n) == fsm.NetworkRouted
		return existing.Has(n.Tap) && !routed && existing.PlaceOf(existing.Port(n.Tap)) == "" &&
			state.NumberOf(existing.Master(existing.Port(n.Tap))) == 0
	})
}

// situation is what a node knows at one moment.
type situation struct {
	view     *fsm.View
	links    []state.StoredLink
	existing topology.Interfaces
	now      time.Time
}

// needsArrival reports whether something must be decided about a VM that runs on this node. from is the node that must be asked for the
// VM's segments, "" if none must.
func (s *situation) needsArrival(vm *fsm.VM, nics []fsm.NIC, decided bool) (from string, needed bool) {
	note, _ := state.NoteOf(s.view, vm.ID)
	hasNIC := func(macs []fsm.MAC) bool { return s.existing.Has(s.existing.PortOfNICs(nics, macs)) }
	isLost := lost(s.links, &note, s.existing, nics)
	if vm.Migration != nil && (isLost || cameLately(vm, s.now) && !decided && !note.Settled.Is(state.StayOf(vm))) {
		return vm.Migration.From, true
	}
	if isLost || slices.ContainsFunc(note.Kept, func(l state.Link) bool { return hasNIC(l.MACs) }) {
		return "", true
	}
	if decided || note.Settled.Is(state.StayOf(vm)) {
		return "", false
	}
	links := state.InForce(s.view, state.FilterLinks(s.links, func(l *state.StoredLink) bool { return l.VM == vm.ID && hasNIC(l.MACs) }))
	return "", slices.ContainsFunc(links, func(l state.StoredLink) bool {
		return !slices.ContainsFunc(links, func(o state.StoredLink) bool { return o.Away.Node == vm.Node && state.ShareMACs(&l, &o) })
	})
}

// cameLately reports whether a VM has migrated live to its node a short time ago. Such a VM still has the addresses of the segment that it
// comes from.
func cameLately(vm *fsm.VM, now time.Time) bool {
	return vm.Migration.To == vm.Node && !vm.Migration.Cold && now.Sub(vm.Migration.ChangedAt) < state.Recent
}

// lost reports whether a guest is connected to a link that the state does not have. Two nodes may have chosen the same number, or the
// state comes from a backup.
func lost(all []state.StoredLink, note *state.HomeNote, existing topology.Interfaces, nics []fsm.NIC) bool {
	return slices.ContainsFunc(nics, func(n fsm.NIC) bool {
		number := state.NumberOf(existing.Master(existing.Port(n.Tap)))
		return number != 0 && note.Ending(number, n.MAC) == nil && !slices.ContainsFunc(all,
			func(l state.StoredLink) bool { return l.Number == number })
	})
}

// record writes what was decided about a guest into the state.
func (m *mover) record(ctx context.Context, id string) error {
	defer m.alone(id)()
	view := m.node.View()
	o, decided := m.outcome(id)
	vm, known := view.VM(id)
	if !decided || !known || vm.Node != m.node.ID {
		return nil
	}
	if ops := o.changes(view, vm); len(ops) > 0 {
		if _, err := m.node.Commit(ctx, m.actor(), ops...); err != nil {
			return fmt.Errorf("the state does not have the home of VM %s: %w", id, err)
		}
	}
	o.recorded = true
	m.setOutcome(id, o)
	return nil
}

// changes returns what an outcome changes in the state.
func (o *outcome) changes(view *fsm.View, vm *fsm.VM) (ops []fsm.Op) {
	note, old := state.NoteOf(view, vm.ID)
	wasKept := slices.ContainsFunc(note.Kept, func(l state.Link) bool { return len(state.WithoutMACs(l.MACs, o.nics)) < len(l.MACs) })
	note.Forget(o.nics...)
	for _, mac := range o.ended {
		note.End(vm, state.Links(view), mac, "")
	}
	if o.unlinked {
		note.Settled = state.StayOf(vm)
	}
	if wasKept || o.unlinked {
		ops = append(ops, state.NoteKind.Put(vm.ID, note, old))
	}
	return append(ops, state.ReplaceOffers(view, vm, o.nics, o.offers)...)
}

// doubtTime is how long the status reports that a VM may have lost its network. By then somebody has noticed if it has.
const doubtTime = time.Hour

// doubts describes the guests that have lately come without a link, although they may need one.
func (m *mover) doubts(now time.Time) string {
	const shown = 3
	view := m.node.View()
	var texts []string
	for o := range state.OfferKind.Objects(view) {
		if now.Sub(o.ChangedAt) > doubtTime {
			continue
		}
		vm, known := view.VM(o.ID)
		if !known || vm.Node != m.node.ID || !state.Runs(vm) {
			continue
		}
		for _, made := range state.OffersOf(view, vm) {
			if made.Doubt {
				texts = append(texts, fmt.Sprintf("VM %s has no tunnel to its old segment: %s", vm.ID, made.Why))
			}
		}
	}
	return text.FirstFew(texts, shown, "; ")
}
