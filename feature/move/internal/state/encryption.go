package state

import (
	"net/netip"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

const (
	// WireGuardName is the interface that encrypts the packets of all links of a node.
	WireGuardName = "palwg"
	// WireGuardIndex is the index of that interface. Tunnels refer to it by its index, so a fixed one keeps them working if it is made again.
	WireGuardIndex = 1<<30 + 4789
)

// WireGuardOverhead returns the bytes that encryption adds to a packet to an address: the headers of IP, UDP and WireGuard, and the tag.
func WireGuardOverhead(to netip.Addr) int {
	if to.Is6() {
		return 40 + 8 + 32
	}
	return 20 + 8 + 32
}

// Encrypted says which ends of a link send through Palisade's WireGuard. The other end then accepts no clear text.
type Encrypted struct {
	Home bool `json:"home,omitempty"`
	Away bool `json:"away,omitempty"`
}

// Any reports whether at least one direction is encrypted.
func (e Encrypted) Any() bool { return e.Home || e.Away }

// Both reports whether both directions are encrypted.
func (e Encrypted) Both() bool { return e.Home && e.Away }

// Side is a link as one of its nodes sees it.
type Side struct {
	Near, Far       End
	AtHome          bool
	Sends, Receives bool // through Palisade's WireGuard
}

// SideOf returns the link as a node sees it. ok is false if the node is not an end of the link.
func (l *Link) SideOf(node string) (s Side, ok bool) {
	switch node {
	case l.Away.Node:
		return Side{Near: l.Away, Far: l.Home.End, Sends: l.Encrypted.Away, Receives: l.Encrypted.Home}, true
	case l.Home.Node:
		return Side{AtHome: true, Near: l.Home.End, Far: l.Away, Sends: l.Encrypted.Home, Receives: l.Encrypted.Away}, true
	}
	return s, false
}

// EncryptFrom marks the direction in which a node sends as encrypted.
func (l *Link) EncryptFrom(node string) {
	l.Encrypted.Home = l.Encrypted.Home || l.Home.Node == node
	l.Encrypted.Away = l.Encrypted.Away || l.Away.Node == node
}

// Key is the WireGuard key of a node. A node whose kernel can't encrypt has none.
type Key struct {
	Public string `json:"public"` // in base64
	// Proved is true once an encrypted test frame has reached the node through its firewall.
	Proved bool `json:"proved,omitempty"`
}

// IsStrict reports whether the fleet refuses clear text. One that was formed without encryption does so only after its upgrade.
func IsStrict(view *fsm.View) bool {
	rule, _ := shared.TunnelRules.Get(view, shared.TunnelRuleID)
	return rule.Strict
}

// HaveKeys reports whether both nodes have published a key.
func HaveKeys(view *fsm.View, a, b string) bool {
	_, first := KeyKind.Object(view, a)
	_, second := KeyKind.Object(view, b)
	return first && second
}

// Proved reports whether an encrypted test frame has reached a node.
func Proved(view *fsm.View, node string) bool {
	key, _ := KeyKind.Get(view, node)
	return key.Proved
}
