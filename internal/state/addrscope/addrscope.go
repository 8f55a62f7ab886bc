// Package addrscope defines which traffic of a VM is public. Quotas, detectors, blocks that spare private traffic and "palisade explain"
// all use this definition. The kernel gets the same Table as nftables rules (enforce/restrict) and as an eBPF map (feature/sense/count).
package addrscope

import (
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
)

// Scope says how far an address reaches. feature/sense/count/bpf/count.c has the same numbers.
type Scope uint8

// The scopes of addresses.
const (
	Global    Scope = iota // public, or in a shared network
	Private                // see fsm.Network
	LinkLocal              // includes the metadata services of clouds
	Multicast              // includes the limited broadcast address
)

// Range gives a scope to the addresses of a prefix.
type Range struct {
	Prefix netip.Prefix
	Scope  Scope
}

// Table classifies addresses. The first range that contains an address decides, and is also the smallest. Other addresses are Global.
type Table []Range

// New returns the table for the result of fsm.View.Networks.
func New(networks []fsm.Network) Table {
	fixed := Table{
		{netip.MustParsePrefix("224.0.0.0/3"), Multicast}, {netip.MustParsePrefix("ff00::/8"), Multicast},
		{netip.MustParsePrefix("169.254.0.0/16"), LinkLocal}, {netip.MustParsePrefix("fe80::/10"), LinkLocal},
	}
	t := slices.Clone(fixed)
	for _, n := range networks {
		contains := func(r Range) bool { return r.Prefix.Bits() <= n.Prefix.Bits() && r.Prefix.Overlaps(n.Prefix) }
		switch {
		case slices.ContainsFunc(fixed, contains):
		case n.Shared:
			t = append(t, Range{n.Prefix, Global})
		default:
			t = append(t, Range{n.Prefix, Private})
		}
	}
	return t
}

// Public reports whether a packet from a VM (fsm.Out) or to it (fsm.In) is public traffic. It is, unless both addresses are private, the
// destination is a multicast address, or the VM's peer has a link-local address. An invalid address counts as Global.
func (t Table) Public(source, destination netip.Addr, d fsm.Direction) bool {
	from, to := t.scopeOf(source), t.scopeOf(destination)
	peer := to
	if d == fsm.In {
		peer = from
	}
	bothPrivate := from == Private && to == Private
	return !bothPrivate && to != Multicast && peer != LinkLocal
}

func (t Table) scopeOf(a netip.Addr) Scope {
	for _, r := range t {
		if r.Prefix.Contains(a) {
			return r.Scope
		}
	}
	return Global
}

// PrivateRanges returns the ranges that anybody may use in their own network: RFC 1918, RFC 6598 and RFC 4193.
func PrivateRanges() (all []netip.Prefix) {
	for _, text := range []string{"10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fc00::/7"} {
		all = append(all, netip.MustParsePrefix(text))
	}
	return all
}
