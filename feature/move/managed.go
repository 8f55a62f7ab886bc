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
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/text"
)

// A platform that manages a NIC's network connects the NIC on its new node. Test frames can't show that: Neutron, for example, forwards
// none to a node until a port of the network is active there. So such a NIC gets neither a test nor a link, unless an admin asks for one.

// takeManaged moves the NICs on managed networks from q into a question of their own.
func takeManaged(q *protocol.HomeQuestion, view *fsm.View, g feature.Guest) protocol.HomeQuestion {
	managed := protocol.HomeQuestion{VM: q.VM, NICs: map[fsm.MAC]string{}}
	for mac, place := range q.NICs {
		if state.ManagerOf(view, g, mac) != "" {
			managed.NICs[mac] = place
			delete(q.NICs, mac)
		}
	}
	for _, mac := range q.Routed {
		if state.ManagerOf(view, g, mac) != "" {
			managed.Routed = append(managed.Routed, mac)
		}
	}
	q.Routed = state.WithoutMACs(q.Routed, managed.Routed)
	return managed
}

// requestedHomes returns new links for those managed NICs whose bridges the old node's config names. It never refuses a migration.
func (m *mover) requestedHomes(ctx context.Context, g feature.Guest, q protocol.HomeQuestion) ([]state.StoredLink, error) {
	if deadline, limited := ctx.Deadline(); limited { // libvirt's hook must not time out because the old node is silent
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/4)
		defer cancel()
	}
	homes, err := m.newHomes(ctx, g, q)
	// Without an answer, this node's own config is the best guide to whether anybody wants a link.
	if err != nil && slices.ContainsFunc(m.cfg.Bridges, func(pattern string) bool { return !strings.HasPrefix(pattern, "!") }) {
		return nil, errors.Join(errUnsure, err)
	}
	return slices.DeleteFunc(homes, func(l state.StoredLink) bool { return !l.Wanted }), nil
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
