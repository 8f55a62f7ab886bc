package move

import (
	"fmt"
	"maps"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/internal/util/text"
)

// credible reports whether a node that has heard the home node can be believed. Stored links can have spares without a wiring, from
// releases that also counted frames with the tag of another VLAN. Such a spare is believed only if its bridge has the same name as the home
// node's.
func credible(l *state.StoredLink, spare state.Home) bool {
	return spare.Wiring != "" || spare.Bridge == l.Home.Bridge
}

// unrequestedLinks describes the links of managed NICs on this node that no admin has asked for. Version 0.5 made such links. They are
// not removed, because only the admin knows whether a VM depends on its link or is harmed by it.
func (m *mover) unrequestedLinks(time.Time) string {
	const shown = 3
	view := m.node.View()
	links := state.FilterLinks(state.ActiveLinks(view), func(l *state.StoredLink) bool { return l.Away.Node == m.node.ID && !l.Wanted })
	if len(links) == 0 {
		return ""
	}
	guests := maps.Collect(m.node.Guests())
	var texts []string
	for _, l := range links {
		if manager := state.ManagerOf(view, feature.Guest{ID: l.VM, NICs: guests[l.VM]}, l.MACs[0]); manager != "" {
			texts = append(texts, fmt.Sprintf("VM %s is tunneled to %s of %s, although %s manages its network",
				l.VM, l.Home.Bridge, l.Home.Node, manager))
		}
	}
	return text.FirstFew(texts, shown, "; ")
}
