package successor

import (
	"iter"
	"maps"
	"slices"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/follow"
)

// marks has the few VMs that a round of the leader must look at, so that setting one owner does not read all VMs. It follows the change
// feed. The zero value is ready to use.
type marks struct {
	feed follow.Feed
	ids  map[string]bool // may have more VMs than it must
}

// read returns the belongings of the current state.
func (m *marks) read(n *feature.Node) *belongings {
	view, events, reset := m.feed.Poll(n.View, n.Watch)
	seen := map[fsm.MAC]bool{}
	if reset {
		m.ids = map[string]bool{}
		for vm := range view.VMs("") {
			m.note(view, vm, seen)
		}
	}
	for _, e := range events {
		if e.VM == nil {
			continue
		}
		if vm, known := view.VM(e.VM.ID); known {
			m.note(view, vm, seen)
		}
	}
	marked := []*fsm.VM{}
	for _, id := range slices.Sorted(maps.Keys(m.ids)) {
		if vm, known := view.VM(id); known {
			marked = append(marked, vm)
		} else {
			delete(m.ids, id)
		}
	}
	return &belongings{view: view, marked: marked}
}

// note marks a VM that has a past, and all VMs that share one of its MAC addresses. It skips the addresses in seen, and adds the others.
func (m *marks) note(view *fsm.View, vm *fsm.VM, seen map[fsm.MAC]bool) {
	if vm.Predecessor != nil || vm.Sale != nil || vm.ServiceMove != nil || len(vm.FormerOwners) > 0 {
		m.ids[vm.ID] = true
	}
	for _, nic := range vm.NICs {
		if seen[nic.MAC] || nic.MAC == (fsm.MAC{}) {
			continue
		}
		seen[nic.MAC] = true
		for other := range view.VMsWithHardware(nic.MAC) {
			if other.ID != vm.ID {
				m.ids[vm.ID], m.ids[other.ID] = true, true
			}
		}
	}
}

// notable iterates, by id, over at least the VMs that have a predecessor, have changed hands, or share a MAC address.
func (b *belongings) notable() iter.Seq[*fsm.VM] {
	if b.marked == nil {
		return b.view.VMs("")
	}
	return slices.Values(b.marked)
}
