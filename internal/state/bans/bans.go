// Package bans defines what programs such as fail2ban and CrowdSec may block: only addresses outside the fleet. See docs/guides/lists.md.
package bans

import (
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

const notePrefix = "ban: " // as fsm.Block.IsBan expects it

// Note returns the note of the block for a ban with this name.
func Note(name string) string { return notePrefix + name }

// Inside returns why a prefix is not wholly outside the fleet, or "" if it is. The text names no VM, node or note, because callers with
// the scope blocker read it.
func Inside(v *fsm.View, p netip.Prefix) string {
	if _, protected := v.Protecting(p); protected {
		return "has an address of a node, or another protected address"
	}
	const subnetBits = 64
	around := p
	if p.Bits() > subnetBits { // a guest picks further IPv6 addresses in its subnet, which the hypervisor does not know
		around = netip.PrefixFrom(p.Addr(), subnetBits).Masked()
	}
	for range v.VMsWithin(around) {
		return "has an address of a VM, or is in a VM's IPv6 subnet"
	}
	if p.Addr().IsPrivate() || slices.ContainsFunc(v.Networks(), func(n fsm.Network) bool { return n.Prefix.Overlaps(p) }) {
		return "overlaps a private network, or one of the fleet's networks"
	}
	if slices.ContainsFunc(shared.OwnPrefixes(v), p.Overlaps) {
		return "overlaps one of the hoster's own networks"
	}
	return ""
}
