package move

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/wireguard"
	"github.com/palisade/palisade/fsm"
)

const (
	// keyFile is the file in the data directory that has the node's private key.
	keyFile = "tunnel.key"
	// moduleInterval is how often a node that can't encrypt tries again, because an admin may install the module.
	moduleInterval = time.Minute
)

// TryEncryption returns nil if the kernel can encrypt tunnels. It leaves an interface behind, so call it in a temporary network namespace.
func TryEncryption() error { return wireguard.Try() }

// publishKey keeps this node's public key in the replicated state, until ctx ends. A node whose kernel can't encrypt has none there.
func (m *mover) publishKey(ctx context.Context) error {
	select {
	case <-ctx.Done():
	case <-m.node.CaughtUp:
	}
	return reconcile.Loop{
		Node: &m.node, Reconcile: m.keyRound, Kinds: []string{state.KeyKind.Name()},
		Events: func(e *fsm.Event) bool { return e.Node != nil }, Pause: checkInterval,
	}.Run(ctx)
}

func (m *mover) keyRound(ctx context.Context) (time.Duration, error) {
	view := m.node.View()
	public, cause := m.wireGuard.Prepare()
	needsKey := cause != nil && !m.cfg.AllowClearText && len(slices.Collect(m.inOtherSubnets(view))) > 0
	m.mu.Lock()
	m.noKey, m.needsKey = cause, needsKey
	m.mu.Unlock()
	old, published := state.KeyKind.Object(view, m.node.ID)
	key, _ := state.KeyKind.Decode(old)
	var err error
	switch {
	case errors.Is(cause, wireguard.ErrUnsupported) && published:
		_, err = m.node.Commit(ctx, m.actor(), state.KeyKind.Delete(m.node.ID, old.Revision))
	case cause == nil && key.Public != public && !isRetired(view, m.node.ID):
		key.Public = public
		_, err = m.node.Commit(ctx, m.actor(), state.KeyKind.Put(m.node.ID, key, old))
	}
	if cause != nil {
		return moduleInterval, err
	}
	return reconcile.Idle, err
}

func isRetired(view *fsm.View, node string) bool {
	n, known := view.Node(node)
	return !known || n.State == fsm.NodeRetired
}

// whyNoKey returns why this node can't encrypt a new link, "" if it can.
func (m *mover) whyNoKey() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.noKey != nil {
		return m.noKey.Error()
	}
	if _, published := state.KeyKind.Object(m.node.View(), m.node.ID); !published {
		return "it has not published its key yet"
	}
	return ""
}

// cannotEncrypt warns before any VM leaves: it describes why this node can't encrypt, if the fleet has a node in another subnet.
func (m *mover) cannotEncrypt(time.Time) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	cause := m.unproved
	if m.needsKey {
		cause = m.noKey
	}
	if cause == nil {
		return ""
	}
	effect := "get tunnels in clear text"
	if state.IsStrict(m.node.View()) || errors.Is(cause, errNoHandshake) { // clear text needs the same port
		effect = "get no tunnel"
	}
	return fmt.Sprintf("%s can't encrypt tunnels: %v; VMs that move between it and another subnet %s", m.node.ID, cause, effect)
}

// inOtherSubnets iterates over the members that are behind a router.
func (m *mover) inOtherSubnets(view *fsm.View) iter.Seq[string] {
	return func(yield func(string) bool) {
		for n := range view.Nodes() {
			if n.ID == m.node.ID || n.State == fsm.NodeRetired {
				continue
			}
			peer, err := netip.ParseAddrPort(n.Address) // fails for a host name
			far := err == nil && m.kernel.BehindRouter(peer.Addr()) || err != nil && len(n.Addresses) > 0 && !m.isNear(view, n.ID)
			if far && !yield(n.ID) {
				return
			}
		}
	}
}

// tidyKeys deletes the keys of nodes that have left the fleet, once no link needs them. It runs on the leader.
func (m *mover) tidyKeys(ctx context.Context) (next time.Duration, failed error) {
	view := m.node.View()
	for o := range state.KeyKind.Objects(view) {
		isEnd := func(l state.StoredLink) bool { return l.Home.Node == o.ID || l.Away.Node == o.ID }
		if isRetired(view, o.ID) && !slices.ContainsFunc(state.Links(view), isEnd) {
			_, err := m.node.Commit(ctx, m.actor(), state.KeyKind.Delete(o.ID, o.Revision))
			failed = errors.Join(failed, err)
		}
	}
	return reconcile.Idle, failed
}
