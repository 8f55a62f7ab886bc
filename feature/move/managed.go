package move

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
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
	if len(q.NICs)+len(q.Routed) == 0 {
		return nil, nil
	}
	var homes []state.StoredLink
	answer, err := ask(ctx, m, g.From, protocol.AskHome, q)
	if err == nil {
		homes, err = homesIn(m.node.View(), g, answer)
	} else if m.isNear(m.node.View(), g.From) {
		err = errors.Join(errSilentNeighbour, err)
	}
	// Without an answer, this node's own config is the best guide to whether anybody wants a link.
	if err != nil && slices.ContainsFunc(m.cfg.Bridges, func(pattern string) bool { return !strings.HasPrefix(pattern, "!") }) {
		return nil, errors.Join(errUnsure, err)
	}
	return slices.DeleteFunc(homes, func(l state.StoredLink) bool { return !l.Wanted }), nil
}
