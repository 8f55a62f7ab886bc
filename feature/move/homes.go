package move

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
)

// homes returns a link for each home segment of a guest: the stored one, or a new one without an away node. If the guest's old node
// can't name the others, homes returns the stored ones with the error. It notes in o what it decides without that node.
func (m *mover) homes(ctx context.Context, g feature.Guest, o *outcome) ([]state.StoredLink, error) {
	view := m.node.View()
	existing, err := m.lookAtVLANs()
	if err != nil {
		return nil, err
	}
	var homes []state.StoredLink
	open := map[fsm.MAC]string{} // interfaces without a link, and their places here; the guest's old node must name their home segments
	var routed []fsm.MAC         // those of them that the old node routes, and that are in no bridge there
	for _, n := range g.NICs {
		on := state.Network(view, g.ID, n)
		place := existing.PlaceOf(existing.Port(n.Tap))
		lostTap := on == fsm.NetworkUnknown && place != "" // the old node has reported the VM after its tap was gone
		if on == fsm.NetworkBridge || on == fsm.NetworkRouted || lostTap {
			open[n.MAC] = place
		}
		if on == fsm.NetworkRouted {
			routed = append(routed, n.MAC)
		}
	}
	for _, l := range slices.Backward(state.KnownHomes(view, g.ID, m.node.ID)) {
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
	q := protocol.HomeQuestion{VM: g.ID, NICs: open, Routed: routed}
	requested, unsure := m.requestedHomes(ctx, g, takeManaged(&q, view, g))
	others, err := m.newHomes(ctx, g, q, o)
	return slices.Concat(homes, requested, others), cmp.Or(err, unsure)
}

// newHomes asks a guest's old node for the segments of some interfaces, and returns a link without an away node for each.
func (m *mover) newHomes(ctx context.Context, g feature.Guest, q protocol.HomeQuestion, o *outcome) ([]state.StoredLink, error) {
	if len(q.NICs)+len(q.Routed) == 0 {
		return nil, nil
	}
	if m.isNear(m.node.View(), g.From) {
		answer, err := ask(ctx, m, g.From, protocol.AskHome, q)
		if err != nil {
			return nil, errors.Join(errSilentNeighbour, err)
		}
		return homesIn(m.node.View(), g, answer)
	}
	answer, err := m.askOldNode(ctx, g, q, o)
	if errors.Is(err, errEvacuated) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return homesIn(m.node.View(), g, answer)
}

// homesIn returns a link without an away node for each segment in the answer of a guest's old node.
func homesIn(view *fsm.View, g feature.Guest, answer *protocol.HomeAnswer) (homes []state.StoredLink, _ error) {
	switch {
	case answer.Off:
		return nil, nil
	case answer.Why != "":
		return nil, errors.New(answer.Why)
	}
	for i := range answer.Segments {
		s := &answer.Segments[i]
		if s.Managed && s.Choice != state.Always {
			continue
		}
		homes = append(homes, state.StoredLink{
			Link: answer.LinkTo(view, g.ID, g.From, s), First: true, Former: state.FormerHome(view, g, s.MACs), Choice: s.Choice, Impossible: s.Why,
		})
	}
	return homes, nil
}
