package state

import (
	"maps"
	"slices"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
)

// ActiveLinks returns the links through which VMs are connected: the newest for each segment of a VM, if they lead to the node where the VM
// is.
func ActiveLinks(v *fsm.View) []StoredLink {
	byVM := map[string][]StoredLink{}
	for _, l := range slices.Backward(InForce(v, Links(v))) {
		vm, known := v.VM(l.VM)
		replaced := slices.ContainsFunc(byVM[l.VM], func(newer StoredLink) bool { return ShareMACs(&l, &newer) })
		if known && vm.State != fsm.VMGone && vm.Node == l.Away.Node && !replaced {
			byVM[l.VM] = append(byVM[l.VM], l)
		}
	}
	var all []StoredLink
	for _, vm := range slices.Sorted(maps.Keys(byVM)) {
		all = append(all, byVM[vm]...)
	}
	return all
}

// KnownHomes returns the links and kept homes of a VM that arrives at a node, the best last: a kept home, because an admin may have set it,
// then a link to this node, then the newest.
func KnownHomes(view *fsm.View, vm, node string) []StoredLink {
	all := InForce(view, FilterLinks(Links(view), func(l *StoredLink) bool { return l.VM == vm }))
	known := slices.Concat(
		FilterLinks(all, func(l *StoredLink) bool { return l.Away.Node != node }),
		FilterLinks(all, func(l *StoredLink) bool { return l.Away.Node == node && !outdated(l, all, view) }),
	)
	note, _ := NoteOf(view, vm)
	for _, kept := range note.Kept {
		made := FilterLinks(all, func(l *StoredLink) bool { return l.Away.Node == node && l.madeFrom(&kept) })
		if kept.Away = (End{}); len(made) == 0 {
			made = []StoredLink{{Link: kept, Kept: true}}
		}
		known = append(known, made...)
	}
	return known
}

// madeFrom reports whether a link is the result of an earlier attempt to connect a kept home.
func (l *StoredLink) madeFrom(kept *Link) bool {
	return slices.Equal(l.MACs, kept.MACs) && l.Since.After(kept.Since) && (&StoredLink{Link: *kept}).LeadsHome(l.Home.Node)
}

// outdated reports whether a link is left from an earlier stay of its VM, and the VM's present link has another home node. The old home
// node has then probably failed, so the link would never work again.
func outdated(l *StoredLink, all []StoredLink, view *fsm.View) bool {
	vm, known := view.VM(l.VM)
	if !known || vm.Node == l.Away.Node {
		return false
	}
	present := FilterLinks(all, func(o *StoredLink) bool { return o.VM == l.VM && o.Away.Node == vm.Node && ShareMACs(l, o) })
	return len(present) > 0 && present[len(present)-1].Home.Node != l.Home.Node
}

// FormerHome returns the segment that NICs left, without getting a link, when the VM came to the node g.From; nil if there is none. If
// they now return to that segment, a link to the segment of g.From would take them offline.
func FormerHome(view *fsm.View, g feature.Guest, macs []fsm.MAC) *Home {
	stored, _ := OfferKind.Get(view, g.ID)
	for _, o := range stored.Items {
		if stored.Node == g.From && o.Home != "" && slices.Contains(o.MACs, macs[0]) {
			return &Home{End: End{Node: o.Home}, Bridge: o.Place}
		}
	}
	return nil
}
