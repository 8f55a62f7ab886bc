package move

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/feature/move/internal/wireguard"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/supervise"
	"github.com/palisade/palisade/internal/util/text"
)

// proofInterval is the pause after a failed attempt to encrypt the links to a node, and proofTime limits one attempt.
const proofInterval, proofTime = 5 * time.Second, 2 * time.Second

// review is the result of the last attempt to encrypt the links to a node.
type review struct {
	why     string // why a link stays in clear text; "" if none does, as far as this node knows
	allowed bool   // an admin has allowed that
	retryAt time.Time
}

// watchClearText encrypts this node's direction of links in clear text once that is proved to work, until ctx ends. It also returns links
// to clear text if an end can't encrypt any more, and clear text is allowed or tolerated.
func (m *mover) watchClearText(ctx context.Context) error {
	round := func(ctx context.Context) (time.Duration, error) {
		byNode := map[string][]state.StoredLink{}
		for _, l := range state.Links(m.node.View()) {
			if s, own := l.SideOf(m.node.ID); own && m.caughtUp() && !m.usesOtherWireGuard(&l) {
				byNode[s.Far.Node] = append(byNode[s.Far.Node], l)
			}
		}
		var wg sync.WaitGroup
		m.mu.Lock()
		maps.DeleteFunc(m.reviews, func(node string, _ review) bool { return byNode[node] == nil })
		for node, links := range byNode {
			if last := m.reviews[node]; time.Now().After(last.retryAt) {
				wg.Go(func() {
					defer supervise.Recover(ctx)
					r := m.reviewLinks(ctx, node, links, last)
					m.mu.Lock()
					defer m.mu.Unlock()
					m.reviews[node] = r
				})
			}
		}
		m.mu.Unlock()
		wg.Wait()
		return reconcile.Idle, nil
	}
	return reconcile.Loop{Node: &m.node, Reconcile: round, Delay: checkInterval, Every: checkInterval, While: hasLinks}.Run(ctx)
}

// usesOtherWireGuard reports whether a link of this node is left to the hoster's own WireGuard. That needs the far node as the peer:
// any other peer, such as a VPN provider or a hub, decrypts the packets on their way.
func (m *mover) usesOtherWireGuard(l *state.StoredLink) bool {
	if l.Encrypted.Any() {
		return false
	}
	s, _ := l.SideOf(m.node.ID)
	name := m.kernel.OtherWireGuard(s.Near.Address, s.Far.Address)
	far, known := m.node.View().Node(s.Far.Node)
	return name != "" && known && hasAddress(far, wireguard.EndpointFor(name, s.Far.Address))
}

// hasAddress reports whether an address is a node's own, or the one at which the fleet reaches it.
func hasAddress(n *fsm.Node, a netip.Addr) bool {
	if !a.IsValid() || a.IsLoopback() { // a program on this node would forward the packets
		return false
	}
	advertised, _ := netip.ParseAddrPort(n.Address) // fails for a host name
	return a == advertised.Addr().Unmap() || slices.Contains(n.Addresses, a)
}

// reviewLinks brings the encryption of the links to a node up to date.
func (m *mover) reviewLinks(ctx context.Context, node string, links []state.StoredLink, last review) review {
	asking, cancel := context.WithTimeout(ctx, m.node.Distance.Call(proofTime))
	p, err := m.prospectWith(asking, node)
	cancel()
	r := review{why: p.obstacle, allowed: p.allowed || err != nil && last.allowed}
	for i := 0; i < len(links) && err == nil; i++ {
		l := &links[i]
		s, _ := l.SideOf(m.node.ID)
		switch {
		case p.obstacle != "" && l.Encrypted.Any() && (p.allowed || p.tolerated):
			err = m.endEncryption(ctx, l, p.obstacle)
		case p.obstacle == "" && (!s.Sends || !state.Proved(m.node.View(), node)):
			err = m.encrypt(ctx, l)
		}
	}
	if err != nil {
		r.why = err.Error()
	}
	if r.why != "" {
		r.retryAt = time.Now().Add(proofInterval)
	}
	return r
}

// encrypt sends a test frame of a link through WireGuard, beside the link's own packets. If it arrives, the tunnel here encrypts.
func (m *mover) encrypt(ctx context.Context, l *state.StoredLink) error {
	s, _ := l.SideOf(m.node.ID)
	q, frame := m.frameToFarEnd(l)
	limited, cancel := context.WithTimeout(ctx, m.node.Distance.Sequence(proofTime, pathRounds))
	defer cancel()
	heard, err := within(pathRounds, func() (bool, error) {
		if l.Away.Node == m.node.ID {
			m.hurry(s.Far.Node)
		}
		return m.arrives(limited, s.Far.Node, q, func() error { return sendEncrypted(l, s, frame) })
	})
	if err != nil {
		return err
	}
	if !heard {
		return fmt.Errorf("no encrypted packet from %s arrives at %s%s", m.node.ID, s.Far.Node, m.hintFor(l))
	}
	if !s.Sends {
		m.node.Log.Info("a VM's tunnel changes to encryption", "vm", l.VM, "to", s.Far.Node)
		err = m.amendLink(ctx, l.Number, func(now *state.Link) { now.EncryptFrom(m.node.ID) })
	}
	old, _ := state.KeyKind.Object(m.node.View(), s.Far.Node)
	if key, published := state.KeyKind.Decode(old); published && !key.Proved {
		key.Proved = true
		_, failed := m.node.Commit(ctx, m.actor(), state.KeyKind.Put(s.Far.Node, key, old))
		err = errors.Join(err, failed)
	}
	return err
}

// hintFor says what may keep the encrypted packets of an existing link from arriving.
func (m *mover) hintFor(l *state.StoredLink) string {
	if hint := m.routeHint(l); hint != "" {
		return hint
	}
	s, _ := l.SideOf(m.node.ID)
	far, known := m.node.View().Node(s.Far.Node)
	if !known {
		return firewallHint(l)
	}
	return hintInside(m.kernel.OtherWireGuard(s.Near.Address, s.Far.Address), l, far)
}

// hintInside is hintFor a link that runs in a WireGuard interface of the hoster, or in none if that is "". Release 0.11 trusts each such
// interface, and then has no peer for the link. The link stays as it is meanwhile, because only a test frame that arrives changes it.
func hintInside(other string, l *state.StoredLink, far *fsm.Node) string {
	switch {
	case other == "" || l.Encrypted.Any():
		return firewallHint(l)
	case far.Format < strictFormat:
		return fmt.Sprintf(" (upgrade %s: its release leaves the tunnel to %s, whose peer is not known to be that node)", far.ID, other)
	}
	return fmt.Sprintf("%s; %s is not trusted, because its peer is not at an address of %s", firewallHint(l), other, far.ID)
}

// routeHint says which route WireGuard lacks for its first handshake, "" if it has one. The rules that route the handshake by its source
// address see it only after a lookup without one.
func (m *mover) routeHint(l *state.StoredLink) string {
	s, _ := l.SideOf(m.node.ID)
	if !m.kernel.RoutedOnlyBySource(s) {
		return ""
	}
	return fmt.Sprintf(" (%s routes to %v only by source address; WireGuard also needs any route to it in the main table)",
		m.node.ID, s.Far.Address)
}

func firewallHint(l *state.StoredLink) string {
	return fmt.Sprintf(" (firewalls must also accept UDP port %d on the interface %s)", l.Port, state.WireGuardName)
}

// inClearText returns the text of the problem tunnel_in_clear_text. Tunnels for which an admin has allowed clear text are left out.
func (m *mover) inClearText(time.Time) string {
	const shown = 3
	m.mu.Lock()
	reviews := maps.Clone(m.reviews)
	m.mu.Unlock()
	if len(reviews) == 0 {
		return ""
	}
	var texts []string
	for _, l := range inUse(m.node.ID, state.Links(m.node.View()), topology.New(m.node.Links.All())) {
		r, reviewed := reviews[l.Home.Node]
		if !reviewed || r.allowed || l.Encrypted.Both() || m.usesOtherWireGuard(&l) {
			continue
		}
		if r.why == "" {
			r.why = fmt.Sprintf("no encrypted packet from %s has arrived here%s", l.Home.Node, m.hintFor(&l))
		}
		texts = append(texts, fmt.Sprintf("the tunnel of VM %s to %s is in clear text: %s", l.VM, l.Home.Node, r.why))
	}
	return text.FirstFew(texts, shown, "; ")
}
