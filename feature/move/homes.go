package move

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/fsm"
)

// homes returns a link for each home segment of a guest: the stored one, or a new one without an away node. If the guest's old node
// can't name the others, homes returns the stored ones with the error.
func (m *mover) homes(ctx context.Context, g feature.Guest) ([]storedLink, error) {
	view := m.node.View()
	existing, err := m.lookAtVLANs()
	if err != nil {
		return nil, err
	}
	var homes []storedLink
	open := map[fsm.MAC]string{} // interfaces without a link, and their places here; the guest's old node must name their home segments
	var routed []fsm.MAC         // those of them that the old node routes, and that are in no bridge there
	for _, n := range g.NICs {
		on := network(view, g.ID, n)
		place := existing.placeOf(existing.port(n.Tap))
		lostTap := on == fsm.NetworkUnknown && place != "" // the old node has reported the VM after its tap was gone
		if on == fsm.NetworkBridge || on == fsm.NetworkRouted || lostTap {
			open[n.MAC] = place
		}
		if on == fsm.NetworkRouted {
			routed = append(routed, n.MAC)
		}
	}
	for _, l := range slices.Backward(knownHomes(view, g.ID, m.node.ID)) {
		if !slices.ContainsFunc(l.MACs, func(mac fsm.MAC) bool { _, found := open[mac]; return found }) {
			continue // there is a better link for these interfaces
		}
		for _, mac := range l.MACs {
			delete(open, mac)
		}
		if l.Away.Node != m.node.ID {
			l.Second = nil // it belongs to the network of that node
		}
		homes = append(homes, l)
	}
	if len(open) == 0 || g.From == "" || g.From == m.node.ID {
		return homes, nil
	}
	routed = slices.DeleteFunc(routed, func(mac fsm.MAC) bool { _, found := open[mac]; return !found })
	for _, mac := range routed {
		delete(open, mac)
	}
	q := homeQuestion{VM: g.ID, NICs: open, Routed: routed}
	requested, unsure := m.requestedHomes(ctx, g, q.takeManaged(view, g))
	others, err := m.newHomes(ctx, g, q)
	return slices.Concat(homes, requested, others), cmp.Or(err, unsure)
}

// newHomes asks a guest's old node for the segments of some interfaces, and returns a link without an away node for each.
func (m *mover) newHomes(ctx context.Context, g feature.Guest, q homeQuestion) (homes []storedLink, err error) {
	if len(q.NICs)+len(q.Routed) == 0 {
		return nil, nil
	}
	view := m.node.View()
	answer, err := ask(ctx, m, g.From, askHome, q)
	switch {
	case err != nil && m.isNear(view, g.From):
		return nil, errors.Join(errUnsure, err)
	case err != nil:
		return nil, err
	case answer.Off:
		return nil, nil
	case answer.Why != "":
		return nil, errors.New(answer.Why)
	}
	for i := range answer.Segments {
		s := &answer.Segments[i]
		if s.Managed && s.Choice != always {
			continue
		}
		homes = append(homes, storedLink{
			Link: answer.linkTo(view, g.ID, g.From, s), first: true, former: formerHome(view, g, s.MACs), choice: s.Choice, impossible: s.Why,
		})
	}
	return homes, nil
}

// knownHomes returns the links and kept homes of a VM that arrives at a node, the best last: a kept home, because an admin may have set it,
// then a link to this node, then the newest.
func knownHomes(view *fsm.View, vm, node string) []storedLink {
	all := inForce(view, filterLinks(stored(view), func(l *storedLink) bool { return l.VM == vm }))
	known := slices.Concat(
		filterLinks(all, func(l *storedLink) bool { return l.Away.Node != node }),
		filterLinks(all, func(l *storedLink) bool { return l.Away.Node == node && !outdated(l, all, view) }),
	)
	note, _ := noteOf(view, vm)
	for _, kept := range note.Kept {
		made := filterLinks(all, func(l *storedLink) bool { return l.Away.Node == node && l.madeFrom(&kept) })
		if kept.Away = (End{}); len(made) == 0 {
			made = []storedLink{{Link: kept, kept: true}}
		}
		known = append(known, made...)
	}
	return known
}

// madeFrom reports whether a link is the result of an earlier attempt to connect a kept home.
func (l *storedLink) madeFrom(kept *Link) bool {
	return slices.Equal(l.MACs, kept.MACs) && l.Since.After(kept.Since) && kept.leadsHome(l.Home.Node)
}

// linkTo returns a link without an away node to a segment of the node that has answered.
func (a *homeAnswer) linkTo(view *fsm.View, vm, node string, s *segment) Link {
	return Link{
		VM: vm, MACs: s.MACs, Home: Home{End: End{Node: node, Address: a.Address}, Bridge: s.Bridge}, Port: a.Port, MTU: s.MTU,
		Gateway: s.Gateway, Addresses: addressesOf(view, vm, s.MACs), Settings: s.Settings, Wanted: s.Choice == always,
	}
}

// formerHome returns the segment that cards left, without getting a link, when the VM came to the node g.From; nil if there is none. If
// they now return to that segment, a link to the segment of g.From would take them offline.
func formerHome(view *fsm.View, g feature.Guest, macs []fsm.MAC) *Home {
	stored, _ := feature.GetObject[offers](view, objectOffer, g.ID)
	for _, o := range stored.Items {
		if stored.Node == g.From && o.Home != "" && slices.Contains(o.MACs, macs[0]) {
			return &Home{End: End{Node: o.Home}, Bridge: o.Place}
		}
	}
	return nil
}

// outdated reports whether a link is left from an earlier stay of its VM, and the VM's present link has another home node. The old home
// node has then probably failed, so the link would never work again.
func outdated(l *storedLink, all []storedLink, view *fsm.View) bool {
	vm, known := view.VM(l.VM)
	if !known || vm.Node == l.Away.Node {
		return false
	}
	present := filterLinks(all, func(o *storedLink) bool { return o.VM == l.VM && o.Away.Node == vm.Node && shareMACs(l, o) })
	return len(present) > 0 && present[len(present)-1].Home.Node != l.Home.Node
}

// network returns the kind of network that an interface of a VM had on the VM's old node, which the state knows. For an interface that the
// state does not have, it returns the kind on this node; for one without a MAC address, "".
func network(view *fsm.View, id string, n fsm.NIC) string {
	network := n.Network
	if vm, known := view.VM(id); known {
		if i := slices.IndexFunc(vm.NICs, func(o fsm.NIC) bool { return o.MAC == n.MAC }); i >= 0 {
			network = vm.NICs[i].Network
		}
	}
	if n.MAC == (fsm.MAC{}) {
		return ""
	}
	return cmp.Or(network, fsm.NetworkBridge)
}
