package nft

import (
	"slices"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/fsm"
)

// Nearly all packets concern no block. So each base chain begins with a first look, which accepts a packet if none of its fields is in any
// set. For that, the sets of class anyClass have the keys of all treatments together. They follow from the other sets, and only the driver
// knows them.

// anyClass is the class of the sets for the first look, and anyKind the kind in their terms.
const (
	anyClass          = "any"
	anyKind  fsm.Kind = anyClass
)

// anyOf returns the set for the first look that also has the keys of a set. There is none for sets that are read only after a hit in
// another, nor for those that the first look reads itself.
func anyOf(b base) (base, bool) {
	t, _ := terms(b.class)
	if b.kind == kindChain || b.inFirstLook() || t.Kind == enforce.Bridge || t.Kind == enforce.Here {
		return base{}, false
	}
	return base{class: anyClass, kind: b.kind, bits: b.bits}, true
}

// inFirstLook reports whether the first look reads this set. That includes the single addresses that are dropped both ways. There can be
// very many of them, and the agent would have to read a second copy of them at each start.
func (b base) inFirstLook() bool {
	return b.class == anyClass || b.class == "" && (b.kind == kind4 || b.kind == kind6) && !b.masked()
}

// anyCounts has, for each key in the sets for the first look, the number of elements with this key.
type anyCounts map[place]int

func (c anyCounts) count(b base, k key, by int) {
	if set, has := anyOf(b); has {
		c[place{set, k}] += by
	}
}

// changes returns what follows for the sets of the first look from changes of other sets, and the differences of the counts.
func (c anyCounts) changes(add, remove []change) (added, removed []change, differences anyCounts) {
	differences = anyCounts{}
	seen := make(map[enforce.Element]bool, len(add)+len(remove))
	for by, list := range map[int][]change{1: add, -1: remove} {
		for _, one := range list {
			if !seen[one.element] { // a delta may have an element twice
				seen[one.element] = true
				differences.count(one.base, one.key, by)
			}
		}
	}
	for p, by := range differences {
		switch {
		case c[p] == 0 && by > 0:
			added = append(added, change{base: p.base, key: p.key})
		case c[p] > 0 && c[p]+by == 0:
			removed = append(removed, change{base: p.base, key: p.key})
		}
	}
	return added, removed, differences
}

func (c anyCounts) add(differences anyCounts) {
	for p, by := range differences {
		if c[p] += by; c[p] == 0 {
			delete(c, p)
		}
	}
}

// inspectAny finds the keys that the sets for the first look must have, and adds them to present. A set with other keys is replaced: an
// earlier release, which does not know these sets, may have run meanwhile.
func (in *inspection) inspectAny(candidates map[setID]candidate, present map[base]map[key]presence) {
	in.any = anyCounts{}
	for b, keys := range present {
		for k := range keys {
			in.any.count(b, k, 1)
		}
	}
	for p := range in.any {
		if present[p.base] == nil {
			present[p.base] = map[key]presence{}
		}
		present[p.base][p.key] = presence{}
	}
	for id, c := range candidates {
		if id.base.class != anyClass {
			continue
		}
		keys := present[id.base]
		if slices.ContainsFunc(c.state.elements, func(e nfnetlink.Element) bool { _, wanted := keys[e.Key]; return !wanted }) {
			delete(candidates, id)
			continue
		}
		for _, e := range c.state.elements {
			keys[e.Key] = presence{families: keys[e.Key].families | familyBit(id.family)}
		}
	}
}

// mostLookups limits the lookups of one first look, because the kernel stores at most 4 KiB of a rule. With more prefix lengths in use,
// all packets of that IP version go through all rules.
const mostLookups = 32

// firstLook returns the rules that accept packets which no block concerns. Frames that are not IP, or have more tags, go on to all rules.
func (c chain) firstLook(s setList) (rules [][]expr.Any) {
	if c.sort == "" || c.unless != nil {
		return nil
	}
	accept := verdict(expr.VerdictAccept, "")
	links, n := c.absent(s, base.inFirstLook, kindTap, kindMAC)
	if !slices.Contains(c.matches, dest) {
		if n == 0 {
			return nil
		}
		return [][]expr.Any{join(links, accept)}
	}
	if c.family == inet && c.hook == unix.NF_INET_PRE_ROUTING {
		if s.has(fsm.Reject, enforce.Page) { // a bridge hands these up, and may have found them by a hardware address
			accept = join(lacksMark(markReject), accept)
		}
		// What a bridge has passed up, or shows to br_netfilter, it has judged. Only answers are left to do here.
		for _, k := range []kind{kind4, kind6} {
			if addresses, n := c.absent(s, func(b base) bool { return b.class == anyClass }, k); n <= mostLookups {
				rules = append(rules, join(isProtocol(c.family, k), kindIs(metaIIFKind, expr.CmpOpEq), addresses, accept))
			}
		}
	}
	for _, k := range []kind{kind4, kind6} {
		if addresses, n := c.absent(s, base.inFirstLook, k); n <= mostLookups {
			rules = append(rules, join(isProtocol(c.family, k), addresses, links, accept))
		}
	}
	return rules
}

// absent returns the expressions that match a packet if its fields of some kinds are in none of the chosen sets, and the number of their
// lookups. Destinations come first, so that a flood leaves the first look early. An address is loaded once, and masked to shorter and
// shorter lengths: s has them in this order. An inverted lookup leaves the counters of elements alone.
func (c chain) absent(s setList, chosen func(base) bool, kinds ...kind) (list []expr.Any, lookups int) {
	for _, m := range []match{dest, source, destMAC, outTap, inTap, sourceMAC} {
		load := c.field
		for _, n := range s {
			b := n.id.base
			if n.id.family != c.family || !chosen(b) || !slices.Contains(kinds, b.kind) || !slices.Contains(c.matches, m) || !m.looksFor(b.kind) {
				continue
			}
			list = append(append(list, load(b, m)...), &expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: n.name, Invert: true})
			load = func(b base, _ match) []expr.Any { return b.shorten(unix.NFT_REG_1) }
			lookups++
		}
	}
	return list, lookups
}
