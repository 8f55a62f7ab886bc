package cleanup

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
)

// LastRuns maps the id of each VM with a home to the log index at which the leader last saw it running. VM.Revision can't serve for that:
// it grows again when the stopped VM is marked as deleted, which may be after its replacement has started.
type LastRuns map[string]uint64

// Updated returns a copy in which running VMs have the view's index. VMs that no longer have a link or a note are dropped.
func (r LastRuns) Updated(view *fsm.View, all []state.StoredLink) LastRuns {
	updated := LastRuns{}
	add := func(id string) {
		if vm, known := view.VM(id); known && state.Runs(vm) {
			updated[id] = view.Index()
		} else if known {
			updated[id] = r.of(vm)
		}
	}
	for i := range all {
		add(all[i].VM)
	}
	for o := range state.NoteKind.Objects(view) {
		add(o.ID)
	}
	return updated
}

// of returns the index for a VM. If the leader never saw the VM running, it assumes that the VM ran until its last change.
func (r LastRuns) of(vm *fsm.VM) uint64 { return cmp.Or(r[vm.ID], vm.Revision-1) }

// inherit returns a home as that of the running VM that has taken the place of its VM, as after a reinstallation. That may be the same VM
// with a new card.
func inherit(view *fsm.View, l *state.Link, runs LastRuns) (inherited state.Link, found bool) {
	old, known := view.VM(l.VM)
	if !known {
		return inherited, false
	}
	heir, cards := old, []fsm.MAC(nil)
	if state.Runs(old) {
		if only, single := onlyCard(old, l); single && len(cardsOf(old, l.MACs)) == 0 && sharesAddress(view, old.ID, []fsm.MAC{only}, l) {
			cards = []fsm.MAC{only}
		}
	} else if heir, cards = successorOf(view, l); heir == nil {
		heir, cards = sameCards(view, old, l, runs.of(old))
	}
	if len(cards) == 0 || !l.Wanted && state.ManagerOf(view, feature.Guest{ID: heir.ID}, cards[0]) != "" {
		return inherited, false
	}
	inherited = *l
	inherited.VM, inherited.MACs = heir.ID, cards
	return inherited, true
}

// successorOf returns the running VM that has taken over the settings of a link's VM, with its cards that belong to the link's segment.
func successorOf(view *fsm.View, l *state.Link) (*fsm.VM, []fsm.MAC) {
	heir, known := view.VM(feature.Successor(view, l.VM))
	if !known || !state.Runs(heir) {
		return nil, nil
	}
	if only, single := onlyCard(heir, l); single {
		return heir, []fsm.MAC{only}
	}
	return heir, cardsOf(heir, l.MACs)
}

// sameCards returns the VM that has begun to run with the cards of an old one. A MAC address alone proves too little, because another
// customer's VM may have the same: it must also have the same IP address or, if none is known, run on the same node.
func sameCards(view *fsm.View, old *fsm.VM, l *state.Link, lastRun uint64) (*fsm.VM, []fsm.MAC) {
	others := slices.DeleteFunc(state.VMsWithMAC(view, l.MACs[0]), func(vm *fsm.VM) bool { return !state.Runs(vm) })
	if len(others) != 1 {
		return nil, nil
	}
	heir := others[0]
	cards := cardsOf(heir, l.MACs)
	oldOwner, newOwner := cmp.Or(old.Owner, old.LastOwner), cmp.Or(heir.Owner, heir.LastOwner)
	otherOwner := oldOwner != "" && newOwner != "" && oldOwner != newOwner
	unknown := len(l.Addresses) == 0 || len(state.AddressesOf(view, heir.ID, cards)) == 0
	if heir.Revision <= lastRun || otherOwner || !sharesAddress(view, heir.ID, cards, l) && (!unknown || heir.Node != l.Away.Node) {
		return nil, nil
	}
	return heir, cards
}

// cardsOf returns those of these cards that a VM has.
func cardsOf(vm *fsm.VM, macs []fsm.MAC) []fsm.MAC {
	return slices.DeleteFunc(slices.Clone(macs), func(mac fsm.MAC) bool { return !slices.Contains(state.AllCards(vm), mac) })
}

// onlyCard returns the card of a VM if both the VM and a link have one card.
func onlyCard(vm *fsm.VM, l *state.Link) (mac fsm.MAC, single bool) {
	if cards := state.AllCards(vm); len(cards) == 1 && len(l.MACs) == 1 {
		return cards[0], true
	}
	return mac, false
}

func sharesAddress(view *fsm.View, vm string, cards []fsm.MAC, l *state.Link) bool {
	return slices.ContainsFunc(state.AddressesOf(view, vm, cards), func(a netip.Addr) bool { return slices.Contains(l.Addresses, a) })
}
