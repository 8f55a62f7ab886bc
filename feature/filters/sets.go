package filters

import (
	"fmt"
	"net"
	"net/netip"
	"slices"

	"go4.org/netipx"

	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
)

// length identifies the hash set for the prefixes of one family and one even length: half of the length, plus ipv6Length for IPv6.
type length = byte

const ipv6Length length = 0x80

// The prefix lengths of the coarse sets, in which one lookup finds out that most senders are not listed.
const coarse4, coarse6 = 16, 28

func lengthOf(p netip.Prefix) length {
	l := length((p.Bits() + 1) / 2)
	if p.Addr().Is6() {
		l |= ipv6Length
	}
	return l
}

func bitsOf(l length) int { return 2 * int(l&^ipv6Length) }

// lengthsOf returns the lengths that some prefixes need, together with earlier ones, in order.
func lengthsOf(prefixes fsm.PrefixSet, earlier []length) []length {
	all := slices.Clone(earlier)
	for p := range prefixes.All() {
		if !slices.Contains(all, lengthOf(p)) {
			all = append(all, lengthOf(p))
		}
	}
	slices.Sort(all)
	return all
}

// coarseFor returns the length of the coarse set that stands for the prefixes of a length. Wide prefixes would need too many keys.
func coarseFor(l length) (coarse length, covered bool) {
	if l&ipv6Length == 0 {
		return coarse4 / 2, bitsOf(l) >= coarse4-2
	}
	return coarse6/2 | ipv6Length, bitsOf(l) >= coarse6
}

// keysOf appends the networks of a length that overlap a prefix.
func keysOf(keys []string, p netip.Prefix, l length) []string {
	for a := p.Addr(); p.Contains(a); {
		network := netip.PrefixFrom(a, bitsOf(l)).Masked()
		keys, a = append(keys, network.Addr().String()), netipx.PrefixLastIP(network).Next()
	}
	return keys
}

// senders is a number of prefixes as the kernel holds them, with the tests for the source of a packet.
type senders struct {
	sets []table.Set
	// A sender is listed if it matches one of wide. Otherwise, it is not if it matches one of absent, and else if it matches one of exact.
	wide, absent, exact []string
}

// sendersOf returns sets with a name for some prefixes. lengths must include theirs. Gradual sets are for many prefixes.
func sendersOf(name string, prefixes fsm.PrefixSet, lengths []length, gradual bool) (s senders) {
	exact, coarse := map[length][]string{}, map[length][]string{}
	for p := range prefixes.All() {
		l := lengthOf(p)
		exact[l] = keysOf(exact[l], p, l)
		if c, covered := coarseFor(l); covered && gradual {
			coarse[c] = keysOf(coarse[c], p, c)
		}
	}
	declare := func(kind string, l length, keys []string) (field, set string) {
		field, typ, width := "ip saddr", "ipv4_addr", 32
		if l&ipv6Length != 0 {
			field, typ, width = "ip6 saddr", "ipv6_addr", 128
		}
		if bitsOf(l) < width {
			mask, _ := netip.AddrFromSlice(net.CIDRMask(bitsOf(l), width))
			field += " & " + mask.String()
		}
		set = fmt.Sprintf("%s_%s%s_%d", name, kind, typ[2:4], bitsOf(l))
		s.sets = append(s.sets, table.Set{Name: set, Type: typ, Elements: table.ElementsOf(keys...), Gradual: gradual})
		return field, set
	}
	declared := map[length]bool{}
	for _, l := range lengths {
		c, covered := coarseFor(l)
		covered = covered && gradual
		if covered && !declared[c] {
			field, set := declare("coarse_", c, coarse[c])
			s.absent, declared[c] = append(s.absent, field+" != @"+set), true
		}
		field, set := declare("", l, exact[l])
		if covered {
			s.exact = append(s.exact, field+" @"+set)
		} else {
			s.wide = append(s.wide, field+" @"+set)
		}
	}
	return s
}

// setsOf returns sets with a name for prefixes that are not those of a list.
func setsOf(name string, prefixes []netip.Prefix) senders {
	var all fsm.PrefixSetBuilder
	for _, p := range prefixes {
		all.Add(p)
	}
	set, _ := all.Set()
	return sendersOf(name, set, lengthsOf(set, nil), false)
}

// fewSenders returns the tests for a few prefixes, which need no sets.
func fewSenders(prefixes []netip.Prefix) (s senders) {
	for _, p := range prefixes {
		field := "ip6 saddr "
		if p.Addr().Is4() {
			field = "ip saddr "
		}
		s.wide = append(s.wide, field+fsm.Target{Prefix: p}.String())
	}
	return s
}

// rules returns rules that give listed senders one verdict. Other senders get the other one, or reach the end of the rules.
func (s *senders) rules(listed, other string) []string {
	return slices.Concat(each(s.wide, listed), each(s.absent, other), each(s.exact, listed))
}

// each returns a rule with a verdict for each test.
func each(tests []string, verdict string) (rules []string) {
	for _, test := range tests {
		rules = append(rules, test+" "+verdict)
	}
	return rules
}
