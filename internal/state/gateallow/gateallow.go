// Package gateallow says which sources pass gates, for both their rules and the explanation of a packet.
package gateallow

import (
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
)

// Sources returns the addresses that staff have protected or exempted from bans. Those of nodes and gateways are not among them, although
// they can't be blocked: they are easy to guess and forge, and behind NAT a whole flood has one of them.
func Sources(view *fsm.View) (sources []netip.Prefix) {
	for g := range view.Guards() {
		if g.Prefix.IsValid() {
			sources = append(sources, g.Prefix)
		} else if vm, known := view.VM(g.VM); known {
			sources = append(sources, vm.OwnAddresses()...)
		}
	}
	for e := range view.Exemptions() {
		if e.AllowsAddress() {
			sources = append(sources, e.Subject.Prefix)
		}
	}
	return sources
}

// Passes reports whether an address is one of Sources.
func Passes(view *fsm.View, source netip.Addr) bool {
	return slices.ContainsFunc(Sources(view), func(p netip.Prefix) bool { return p.Contains(source.Unmap()) })
}
