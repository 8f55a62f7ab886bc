package listlayout

import (
	"net/netip"
	"slices"

	"github.com/google/nftables/expr"
	"go4.org/netipx"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftrule"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// CoarseSet is the coarse set of one IP version. The tables of ruleset.ListTables have it.
type CoarseSet struct{ nftset.Base }

// ListBase identifies the set among those of lists.
func (s CoarseSet) ListBase() Base { return Base{"coarse", s.Base} }

// SetName returns the set's name in the kernel.
func (s CoarseSet) SetName() string { return s.ListBase().String() }

// Covers reports whether the set stands for the prefixes of b. Single addresses are left out: they are many, and change often.
func (s CoarseSet) Covers(b nftset.Base) bool {
	return b.Kind == s.Kind && b.Masked() && b.Bits+maxCoarseSpread >= s.Bits
}

// Keys returns the keys that stand for a prefix.
func (s CoarseSet) Keys(p netip.Prefix) (list []nfnetlink.Key) {
	if b, _ := KeyOf(enforce.ListElement{Prefix: p}); !s.Covers(b.Base) {
		return nil
	}
	for a := p.Addr(); p.Contains(a); {
		network := netip.PrefixFrom(a, int(s.Bits)).Masked()
		_, k := KeyOf(enforce.ListElement{Prefix: network})
		list, a = append(list, k), netipx.PrefixLastIP(network).Next()
	}
	return list
}

// instead returns the sets in which a field must be looked up, longest prefixes first, with s in place of those that it covers.
func (s CoarseSet) instead(sets []Set, m nftrule.Match) (list []Set) {
	for _, set := range sets {
		switch {
		case set.Base.Base.Kind != s.Kind || !set.Base.looks(m):
		case s.Covers(set.Base.Base):
			list = append(list, Set{s.ListBase(), s.SetName()})
		default:
			list = append(list, set)
		}
	}
	return slices.Compact(list)
}

// CoarseSets returns the coarse sets of IPv4 and IPv6.
func CoarseSets() []CoarseSet {
	return []CoarseSet{{nftset.Base{Kind: nftset.IPv4, Bits: 20}}, {nftset.Base{Kind: nftset.IPv6, Bits: 32}}}
}

// The limits within which a coarse set is worth having.
const (
	MaxCoarseKeys    = 1 << 17 // an eighth of all IPv4 addresses; with more, too few packets would gain
	maxCoarseSpread  = 10      // a prefix becomes at most 2^10 keys; shorter ones are looked up in their own sets
	MinCoarseLengths = 3       // with fewer sets of prefixes, the gain is not worth the memory
)

// firstLook returns the rules with which a base chain accepts packets that no list concerns. There are none without a coarse set.
func (c Chain) firstLook(sets []Set, coarse []CoarseSet) (rules [][]expr.Any) {
	if !c.hooked() || len(coarse) == 0 || len(c.rules(sets)) == 0 {
		return nil
	}
	accept := nftrule.Verdict(expr.VerdictAccept, "")
	if c.Family == ruleset.Inet && c.hook == unix.NF_INET_PRE_ROUTING {
		rules = append(rules, nftrule.Join(nftrule.IsBridge(nftrule.MetaIIFKind), accept))
	}
	for _, version := range CoarseSets() {
		if !slices.Contains(coarse, version) && slices.ContainsFunc(sets, func(s Set) bool { return s.Base.Base.Kind == version.Kind }) {
			continue
		}
		rule, lookups := nftrule.IsProtocol(c.Family, version.Kind), 0
		for _, m := range c.matches {
			for i, s := range version.instead(sets, m) {
				if i == 0 {
					rule = append(rule, nftrule.Outer.Address(c.Family, m, version.Kind)...)
				}
				rule = append(rule, s.find(unix.NFT_REG_1, true)...)
				lookups++
			}
		}
		if lookups <= setsInRule {
			rules = append(rules, nftrule.Join(rule, accept))
		}
	}
	return rules
}
