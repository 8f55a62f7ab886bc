package restrict

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/addrscope"
)

const (
	// The kernel loads, masks and compares a field of up to wordBits without a function call.
	wordBits = 32
	// maxExcluded keeps a rule below the kernel's limit of 128 expressions.
	maxExcluded = 16
	// maxAlternatives limits the rules that a packet tries before it enters PublicChains.
	maxAlternatives = 4
)

// SurelyPublic returns alternative tests that match most public traffic from VMs (fsm.Out) or to them (fsm.In), and no other traffic:
// the VM's peer is on the Internet, or in one of the first shared networks. They are much cheaper than PublicChains. They read raw
// fields, so the rule must also test the IP version.
func SurelyPublic(networks []fsm.Network, d fsm.Direction, ipv4 bool) (alternatives []string) {
	source, destination, everything := 64, 192, netip.PrefixFrom(netip.IPv6Unspecified(), 0) // offsets in the IP header, in bits
	if ipv4 {
		source, destination, everything = 96, 128, netip.PrefixFrom(netip.IPv4Unspecified(), 0)
	}
	peer := destination
	if d == fsm.In {
		peer = source
	}
	scopes := slices.DeleteFunc(addrscope.New(networks), func(r addrscope.Range) bool { return r.Prefix.Addr().Is4() != ipv4 })
	// add accepts the peers in a network, except for those in ranges that take precedence over it.
	add := func(network netip.Prefix, before addrscope.Table) {
		excluded := exceptionsIn(network, before)
		if len(excluded) > maxExcluded || slices.Contains(excluded, everything) {
			return
		}
		tests := compareWords(peer, "==", network)
		for _, p := range excluded {
			tests = append(tests, compareWords(peer, "!=", p)...)
		}
		for _, r := range scopes {
			if d == fsm.In && r.Scope == addrscope.Multicast {
				tests = append(tests, compareWords(destination, "!=", r.Prefix)...)
			}
		}
		alternatives = append(alternatives, strings.Join(tests, " "))
	}
	add(everything, scopes)
	for i, r := range scopes {
		if r.Scope == addrscope.Global && len(alternatives) < maxAlternatives {
			add(r.Prefix, scopes[:i])
		}
	}
	return alternatives
}

// exceptionsIn returns prefixes of at most one word that cover all ranges in a network that are not global.
func exceptionsIn(network netip.Prefix, ranges addrscope.Table) (prefixes []netip.Prefix) {
	for _, r := range slices.Backward(ranges) {
		p := netip.PrefixFrom(r.Prefix.Addr(), min(r.Prefix.Bits(), wordBits)).Masked()
		covers := func(wider netip.Prefix) bool { return wider.Bits() <= p.Bits() && wider.Overlaps(p) }
		if r.Scope != addrscope.Global && r.Prefix.Overlaps(network) && !slices.ContainsFunc(prefixes, covers) {
			prefixes = append(prefixes, p)
		}
	}
	return prefixes
}

// compareWords compares the address at an offset with a prefix, in one test for each word.
func compareWords(offset int, operator string, p netip.Prefix) (tests []string) {
	for at := 0; at < p.Bits(); at += wordBits {
		field := fmt.Sprintf("@nh,%d,%d", offset+at, wordBits)
		if rest := p.Bits() - at; rest < wordBits {
			field += fmt.Sprintf(" & %#x", ^uint32(0)<<(wordBits-rest))
		}
		tests = append(tests, fmt.Sprintf("%s %s %#x", field, operator, binary.BigEndian.Uint32(p.Addr().AsSlice()[at/8:])))
	}
	return tests
}
