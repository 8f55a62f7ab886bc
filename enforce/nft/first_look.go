package nft

import (
	"slices"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/fsm"
)

// Nearly all packets concern no block. So each base chain begins with a fast path, the "first look", which accepts a packet if none of its
// fields is in any set. It reads the sets of class anyClass, which hold the union of the keys of all treatments. The driver derives them
// from the other sets; its callers never see them.

// anyClass is the class of the sets for the first look, and anyKind the kind in their terms.
const (
	anyClass          = "any"
	anyKind  fsm.Kind = anyClass
)

// anyOf returns the set of class anyClass that has a copy of the keys of b. There is none if b is read only after a hit in another set, or
// if the first look reads b directly.
func anyOf(b base) (base, bool) {
	t, _ := terms(b.class)
	if b.kind == kindChain || b.inFirstLook() || t.Kind == enforce.Bridge || t.Kind == enforce.Here {
		return base{}, false
	}
	return base{class: anyClass, kind: b.kind, bits: b.bits}, true
}

// inFirstLook reports whether the first look reads this set. Besides the sets of class anyClass, it reads those of single addresses that
// are dropped both ways: there can be very many of these, and a copy would have to be read again at each start of the agent.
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

// changes returns the keys that the sets of the first look gain and lose when other sets change, and by how much each count changes.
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

// firstLook returns the rules that accept packets which no block concerns. Frames that are not IP, or have several VLAN tags, go on to all
// rules.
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
		if s.has(fsm.Reject, enforce.Page) { // a bridge marks frames to reject, and may have matched them by MAC address
			accept = join(lacksMark(markReject), accept)
		}
		// Packets from a bridge, also those that br_netfilter shows here, have passed the bridge's rules. At most they still need an
		// answer.
		for _, k := range []kind{kind4, kind6} {
			if addresses, n := c.absent(s, func(b base) bool { return b.class == anyClass }, k); n <= mostLookups {
				rules = append(rules, join(isProtocol(c.family, k), isBridge(metaIIFKind), addresses, accept))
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

// absent returns expressions that match a packet which is in none of the chosen sets of the given kinds, and the number of their lookups.
// Destinations come first, so that a flood leaves the first look early. An address is loaded once, and masked to shorter and shorter
// lengths: s has them in this order. An inverted lookup leaves the counters of elements alone.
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
