package enforce

import (
	"cmp"
	"crypto/sha256"
	"iter"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"

	"go4.org/netipx"

	"github.com/palisade/palisade/fsm"
)

// ListElement is a prefix whose packets a kernel drops because it is in a blocked list.
type ListElement struct {
	Direction fsm.Direction // or NewOnly
	Prefix    netip.Prefix
}

// Lists has the prefixes that a node's kernel must drop because of blocked lists: every prefix of every such list, without protected
// prefixes. A prefix that contains a protected one is replaced by the prefixes around it. A prefix of odd length is replaced by its halves:
// each length in use costs every packet a lookup, which for a million elements misses the processor's cache.
//
// Lists has no copy of the prefixes, but uses those of the view. It is immutable and safe for concurrent use. The zero value is empty.
type Lists struct {
	index   uint64
	blocked []blockedList // by direction and name
	blocks  []listBlock   // by id of the block
	guards  *protectedSet
}

// listBlock is one block on a list.
type listBlock struct {
	id        string
	direction fsm.Direction
	set       fsm.PrefixSet
}

// blockedList is a blocked list with the direction of its blocks: Both if it has blocks for different directions. Its blocks with NewOnly
// have a blockedList of their own.
type blockedList struct {
	direction fsm.Direction
	name      string
	set       fsm.PrefixSet
}

// TouchesLists reports whether CompileLists may have another result for the other Local. Of the local guests, only protected ones matter.
func (l Local) TouchesLists(v *fsm.View, o Local) bool {
	if !slices.Equal(l.Guards, o.Guards) || !maps.Equal(l.Started, o.Started) || !slices.Equal(l.Missing, o.Missing) ||
		l.PagePort != o.PagePort {
		return true
	}
	guarded := v.ProtectedVMs()
	for vm := range Changed(l.NICs, o.NICs, fsm.SameNICs) {
		if _, ok := guarded[vm]; ok {
			return true
		}
	}
	return false
}

// CompileLists returns the prefixes that a node must drop because of blocked lists, for the state v.
func CompileLists(v *fsm.View, l Local) *Lists {
	c := &Lists{index: v.Index()}
	for b := range v.OpenOnLists() {
		_, set, ok := v.List(b.Target.List)
		if !ok || !l.inForce(b) {
			continue
		}
		set = withoutExceptions(set, b)
		d := listDirection(b)
		c.blocks = append(c.blocks, listBlock{b.ID, d, set})
		i := slices.IndexFunc(c.blocked, func(h blockedList) bool { return h.name == b.Target.List && (h.direction == NewOnly) == b.NewOnly })
		switch {
		case i < 0:
			c.blocked = append(c.blocked, blockedList{d, b.Target.List, set})
		case c.blocked[i].set.Hash() != set.Hash(): // an earlier block on this list has other exceptions
			c.blocked = append(c.blocked, blockedList{d, b.Target.List + " " + b.ID, set})
		case c.blocked[i].direction != d:
			c.blocked[i].direction = fsm.Both
		}
	}
	if len(c.blocked) == 0 {
		return c
	}
	c.guards = newProtectedSet(v, l)
	slices.SortFunc(c.blocked, func(a, b blockedList) int {
		return slices.Compare([]string{string(a.direction), a.name}, []string{string(b.direction), b.name})
	})
	return c
}

// Index is the log index of the view.
func (c *Lists) Index() uint64 { return c.index }

// Empty reports whether no list is blocked.
func (c *Lists) Empty() bool { return len(c.blocked) == 0 }

// Hash returns a hash that is equal for equal contents. Its cost depends on the number of lists and protected prefixes only.
func (c *Lists) Hash() [sha256.Size]byte {
	h := sha256.New()                 // its Write never fails
	h.Write([]byte("even lengths\n")) // content with prefixes of odd length, which a kernel may still have, must hash differently
	for _, l := range c.blocked {
		h.Write([]byte(string(l.direction) + " " + l.set.Hash() + "\n"))
	}
	if c.guards != nil {
		for _, r := range c.guards.ranges {
			if slices.ContainsFunc(r.Prefixes(), c.names) { // other ranges remove nothing from the lists
				h.Write([]byte(r.String() + "\n"))
			}
		}
	}
	return [sha256.Size]byte(h.Sum(nil))
}

// Blocking iterates over the ids of the blocks that drop packets from an address (d is Out) or to it (In). Blocks with NewOnly are left out
// if another block drops all of these packets. It does not check whether the address is protected.
func (c *Lists) Blocking(a netip.Addr, d fsm.Direction) iter.Seq[string] {
	ids := c.blocking(a, d, fsm.Both)
	if len(ids) == 0 && d == fsm.Out {
		ids = c.blocking(a, NewOnly)
	}
	return slices.Values(ids)
}

// blocking returns the ids of the blocks that have an address, and one of the directions.
func (c *Lists) blocking(a netip.Addr, directions ...fsm.Direction) (ids []string) {
	for _, h := range c.blocks {
		if slices.Contains(directions, h.direction) && h.set.Overlaps(netip.PrefixFrom(a, a.BitLen())) {
			ids = append(ids, h.id)
		}
	}
	return ids
}

// names reports whether a blocked list overlaps p.
func (c *Lists) names(p netip.Prefix) bool {
	return slices.ContainsFunc(c.blocked, func(l blockedList) bool { return l.set.Overlaps(p) })
}

// Contains reports whether the element must be dropped. It costs two searches in each list.
func (c *Lists) Contains(e ListElement) bool {
	if c.guards == nil || e.Prefix.Bits()%2 != 0 || c.guards.overlaps(e.Prefix) {
		return false
	}
	for _, l := range c.blocked {
		if l.direction != e.Direction {
			continue
		}
		around, ok := l.set.Covering(e.Prefix)
		// A prefix that contains a protected one is split. Its pieces are those whose next wider prefix of even length overlaps the protected
		// one.
		if ok && (around.Bits() >= e.Prefix.Bits()-1 || c.guards.overlaps(wider(e.Prefix))) {
			return true
		}
	}
	return false
}

func wider(p netip.Prefix) netip.Prefix {
	return netip.PrefixFrom(p.Addr(), p.Bits()-2).Masked()
}

// All iterates over the elements. An element that is in several lists is returned once for each of them.
func (c *Lists) All() iter.Seq[ListElement] {
	return func(yield func(ListElement) bool) {
		for _, l := range c.blocked {
			for p := range l.set.All() {
				if !c.guards.carve(p, func(p netip.Prefix) bool { return yield(ListElement{l.direction, p}) }) {
					return
				}
			}
		}
	}
}

// Some iterates over about n elements: it divides all elements into n parts, and takes a random one of each. seed determines which.
func (c *Lists) Some(n int, seed uint64) iter.Seq[ListElement] {
	return func(yield func(ListElement) bool) {
		total := 0
		for _, l := range c.blocked {
			total += l.set.Len()
		}
		random := rand.New(rand.NewPCG(seed, 0))
		step := max(total/n, 1)
		for part := 0; part < total; part += step {
			place := part + random.IntN(min(step, total-part))
			for _, l := range c.blocked {
				if place >= l.set.Len() {
					place -= l.set.Len()
					continue
				}
				if !c.guards.carve(l.set.At(place), func(p netip.Prefix) bool { return yield(ListElement{l.direction, p}) }) {
					return
				}
				break
			}
		}
	}
}

// ListChanges iterates over the elements that only one of the two has, each once, in no order. The second value is true if to has the
// element, and false if from has it. The cost depends on the number of differences, not on the length of the lists. But if the protected
// prefixes within the lists differ, ListChanges compares everything.
func ListChanges(from, to *Lists) iter.Seq2[ListElement, bool] {
	return func(yield func(ListElement, bool) bool) {
		inLists := func(p netip.Prefix) bool { return from.names(p) || to.names(p) }
		if from.guards != nil && to.guards != nil && slices.ContainsFunc(from.guards.difference(to.guards), inLists) {
			_ = from.lacking(to, func(e ListElement) bool { return yield(e, false) }) &&
				to.lacking(from, func(e ListElement) bool { return yield(e, true) })
			return
		}
		c := changer{from: from, to: to, yield: yield}
		c.now = &Lists{blocked: slices.Clone(from.blocked), guards: cmp.Or(to.guards, from.guards)}
		// One list after the other, so that elements of a removed list stay if another list has them.
		for _, l := range slices.Concat(to.blocked, from.blocked) {
			if !c.change(l.direction, l.name, to.find(l.direction, l.name)) {
				return
			}
		}
	}
}

// lacking yields the elements of c that o lacks, each once. It returns false if yield did.
func (c *Lists) lacking(o *Lists, yield func(ListElement) bool) bool {
	seen := make(map[ListElement]bool)
	for e := range c.All() {
		if seen[e] || o.Contains(e) {
			continue
		}
		if seen[e] = true; !yield(e) {
			return false
		}
	}
	return true
}

// changer finds the changes from one content to another. It replaces the lists one by one; now has the content after the last step.
type changer struct {
	from, to, now *Lists
	yield         func(ListElement, bool) bool
}

// tell yields a change, unless it undoes an earlier step or a later step will undo it.
func (c *changer) tell(e ListElement, added bool) bool {
	return added && c.from.Contains(e) || !added && c.to.Contains(e) || c.yield(e, added)
}

func (c *Lists) find(d fsm.Direction, name string) fsm.PrefixSet {
	for _, l := range c.blocked {
		if l.direction == d && l.name == name {
			return l.set
		}
	}
	return fsm.PrefixSet{}
}

// change replaces the content of one list.
func (c *changer) change(d fsm.Direction, name string, set fsm.PrefixSet) bool {
	i := slices.IndexFunc(c.now.blocked, func(l blockedList) bool { return l.direction == d && l.name == name })
	if i < 0 {
		i = len(c.now.blocked)
		c.now.blocked = append(c.now.blocked, blockedList{direction: d, name: name})
	}
	old := &Lists{blocked: slices.Clone(c.now.blocked), guards: c.now.guards}
	c.now.blocked[i].set = set
	for p, added := range fsm.Diff(old.blocked[i].set, set) {
		without := c.now // the content that lacks p; if another list has the element, nothing changes
		if added {
			without = old
		}
		ok := c.now.guards.carve(p, func(p netip.Prefix) bool {
			e := ListElement{d, p}
			return without.Contains(e) || c.tell(e, added)
		})
		if !ok {
			return false
		}
	}
	return true
}

// difference returns the prefixes that only one of the two protects.
func (g *protectedSet) difference(o *protectedSet) []netip.Prefix {
	var b netipx.IPSetBuilder
	b.AddSet(g.addresses)
	b.RemoveSet(o.addresses)
	only, _ := b.IPSet() // the only error is that of a prefix that is not valid
	var c netipx.IPSetBuilder
	c.AddSet(o.addresses)
	c.RemoveSet(g.addresses)
	others, _ := c.IPSet()
	return slices.Concat(only.Prefixes(), others.Prefixes())
}

// around returns the first protected range that ends at or after the beginning of p.
func (g *protectedSet) around(p netip.Prefix) (netipx.IPRange, bool) {
	i, _ := slices.BinarySearchFunc(g.ranges, p.Addr(), func(r netipx.IPRange, a netip.Addr) int { return r.To().Compare(a) })
	if i == len(g.ranges) {
		return netipx.IPRange{}, false
	}
	return g.ranges[i], true
}

// overlaps reports whether a part of p is protected.
func (g *protectedSet) overlaps(p netip.Prefix) bool {
	r, ok := g.around(p)
	return ok && r.From().BitLen() == p.Addr().BitLen() && (p.Contains(r.From()) || r.From().Compare(p.Addr()) <= 0)
}

// carve yields the unprotected parts of p, in order, as prefixes of even length. It returns false if yield did.
func (g *protectedSet) carve(p netip.Prefix, yield func(netip.Prefix) bool) bool {
	guarded := g.overlaps(p)
	if !guarded && p.Bits()%2 == 0 {
		return yield(p)
	}
	if r, _ := g.around(p); guarded && r.Contains(p.Addr()) && r.Contains(netipx.PrefixLastIP(p)) {
		return true
	}
	low, high := netip.PrefixFrom(p.Addr(), p.Bits()+1), netip.PrefixFrom(netipx.PrefixLastIP(p), p.Bits()+1).Masked()
	return g.carve(low, yield) && g.carve(high, yield)
}
