package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
)

// handshakeTime is how long a first handshake may take on a LAN before it is begun again.
const handshakeTime = 250 * time.Millisecond

// prospect says whether the links between this node and another one can be encrypted.
type prospect struct {
	obstacle string // why they can't; "" if they can
	// allowed is true if the config of one of the nodes allows clear text. tolerated is true if only an upgrade is the reason to accept it.
	allowed, tolerated bool
}

// prospectWith returns the prospect for links to a node. It asks that node only if the state does not show that encryption is possible.
func (m *mover) prospectWith(ctx context.Context, node string) (prospect, error) {
	view := m.node.View()
	p := prospect{allowed: m.cfg.AllowClearText, tolerated: !state.IsStrict(view)}
	if state.HaveKeys(view, m.node.ID, node) {
		return p, nil
	}
	if _, published := state.KeyKind.Object(view, m.node.ID); !published {
		p.obstacle = fmt.Sprintf("%s can't encrypt tunnels: %s", m.node.ID, m.whyNoKey())
		if p.allowed {
			return p, nil
		}
	}
	answer, err := ask(ctx, m, node, protocol.AskHome, protocol.HomeQuestion{})
	switch {
	case err != nil:
		return p, err
	case answer.Off:
		return p, fmt.Errorf("%s %w", node, protocol.ErrUnknownQuestion)
	case answer.Why != "":
		return p, errors.New(answer.Why)
	}
	p.allowed = p.allowed || answer.Encryption.AllowsClearText
	if p.obstacle == "" {
		p.obstacle = fmt.Sprintf("%s can't encrypt tunnels: %s", node, cmp.Or(answer.Encryption.Why, "its key has not arrived yet"))
	}
	return p, nil
}

// chooseEncryption decides whether a new link to this node is encrypted. It returns an error if there may be no such link.
func (m *mover) chooseEncryption(ctx context.Context, l *state.StoredLink) error {
	l.Encrypted = state.Encrypted{}
	if m.usesOtherWireGuard(l) {
		return nil
	}
	p, err := m.prospectWith(ctx, l.Home.Node)
	switch {
	case err != nil:
		return err
	case p.obstacle == "":
		l.Encrypted = state.Encrypted{Home: true, Away: true}
	case !p.allowed && !p.tolerated:
		return fmt.Errorf("%s; set allow_clear_text in [move] if nobody else can read the network between the nodes", p.obstacle)
	}
	return nil
}

// mayFallBack reports whether an encrypted link that carries no packets may be tried in clear text. A firewall can let VXLAN pass and drop
// what WireGuard has decrypted. Once both nodes have received encrypted frames, whoever drops packets must not get clear text in return.
func (m *mover) mayFallBack(ctx context.Context, l *state.StoredLink) bool {
	view := m.node.View()
	if !l.Encrypted.Any() || state.Proved(view, l.Home.Node) && state.Proved(view, l.Away.Node) {
		return false
	}
	if m.cfg.AllowClearText || !state.IsStrict(view) {
		return true
	}
	home, err := ask(ctx, m, l.Home.Node, protocol.AskHome, protocol.HomeQuestion{})
	return err == nil && home.Encryption.AllowsClearText
}

func (m *mover) endEncryption(ctx context.Context, l *state.StoredLink, why string) error {
	m.node.Log.Warn("a VM's tunnel changes to clear text", "vm", l.VM, "why", why)
	l.Encrypted = state.Encrypted{}
	return m.amendLink(ctx, l.Number, func(now *state.Link) { now.Encrypted = state.Encrypted{} })
}

// hurry repeats the first handshake with a node if it seems to be lost.
func (m *mover) hurry(node string) {
	if key, published := state.KeyKind.Get(m.node.View(), node); published {
		if err := m.wireGuard.Hurry(key.Public, m.node.Distance.Call(handshakeTime)); err != nil {
			m.node.Log.Debug("a handshake could not be repeated", "node", node, "err", err)
		}
	}
}
