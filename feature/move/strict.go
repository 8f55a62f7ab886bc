package move

import (
	"context"
	"time"

	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

const (
	// strictFormat is the data format from which on a fleet that was formed without encryption becomes strict.
	strictFormat = 19
	// strictInterval is how often the leader looks again while a link is in clear text. The state does not show a change of routes.
	strictInterval = time.Minute
)

// runStrict calls becomeStrict while this node is the leader.
func (m *mover) runStrict(ctx context.Context) error {
	return reconcile.Loop{
		Node: &m.node, Reconcile: m.becomeStrict, Kinds: []string{state.LinkKind.Name()},
		Events: func(e *fsm.Event) bool { return e.Fleet != nil }, Pause: checkInterval,
	}.Run(ctx)
}

// becomeStrict ends the fallback to clear text of a fleet that was formed without encryption. It waits until the upgrade is final, so that
// the way back changes nothing. It also waits for the last link in clear text, whose VM would otherwise be offline after a takeover.
func (m *mover) becomeStrict(ctx context.Context) (next time.Duration, err error) {
	view := m.node.View()
	if state.IsStrict(view) || view.Writes() < strictFormat {
		return reconcile.Idle, nil
	}
	for _, l := range state.Links(view) {
		if !m.isPrivate(ctx, &l) {
			return strictInterval, nil
		}
	}
	_, err = m.node.Commit(ctx, m.actor(), shared.TunnelRules.Put(shared.TunnelRuleID, shared.TunnelRule{Strict: true}, nil))
	if err == nil {
		m.node.Log.Info("no tunnel is in clear text, so from now on such a tunnel needs allow_clear_text")
	}
	return reconcile.Idle, err
}

// isPrivate reports whether a link is known to be encrypted. Only its own nodes know whether it runs in the hoster's WireGuard.
func (m *mover) isPrivate(ctx context.Context, l *state.StoredLink) bool {
	if l.Encrypted.Any() {
		return l.Encrypted.Both()
	}
	ctx, cancel := context.WithTimeout(ctx, m.node.Distance.Call(proofTime))
	defer cancel()
	states, err := ask(ctx, m, l.Away.Node, protocol.AskLinks, l.VM)
	return err == nil && (*states)[l.ID()].Encrypted
}
