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
	if v4, translated := BehindNAT64(p); translated && !v4.IsValid() {
		return "has all of IPv4 for clients of NAT64"
	} else if translated {
		return Inside(v, v4)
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

// BehindNAT64 reports whether a prefix overlaps those of NAT64 (RFC 6052, RFC 8215), and returns the IPv4 addresses that it stands for.
// They are not valid if the prefix may stand for all of IPv4.
func BehindNAT64(p netip.Prefix) (v4 netip.Prefix, translated bool) {
	wellKnown, local := netip.MustParsePrefix("64:ff9b::/96"), netip.MustParsePrefix("64:ff9b:1::/48")
	if p.Overlaps(wellKnown) && p.Bits() > wellKnown.Bits() {
		return netip.PrefixFrom(netip.AddrFrom4([4]byte(p.Addr().AsSlice()[12:])), p.Bits()-wellKnown.Bits()), true
	}
	// Each network chooses where the IPv4 address is in a local prefix, so only a single address is known to be a single client.
	return netip.Prefix{}, p.Overlaps(wellKnown) || p.Overlaps(local) && !p.IsSingleIP()
}
