package blocklayout

import (
	"slices"
	"sync"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/internal/testpacket"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// DirectSets has the sets that the first look reads directly: those of dropped single addresses, once they have grown. A copy of so many
// keys would have to be read again at each start of the agent.
type DirectSets map[nftset.Base]bool

// note records a set of a size, if the first look reads it directly.
func (d DirectSets) note(id nftset.ID, size uint32) {
	b := id.Base
	singleAddresses := b.Class == "" && (b.Kind == nftset.IPv4 || b.Kind == nftset.IPv6) && !b.Masked()
	if singleAddresses && size > nftset.FirstSize && id.Family != ruleset.Netdev {
		d[b] = true
	}
}

// DirectOf returns those of the sets that the first look reads directly.
func DirectOf(sets map[nftset.ID]*nftset.Live) DirectSets {
	d := DirectSets{}
	for id, s := range sets {
		d.note(id, s.Size)
	}
	return d
}

// AnyOf returns the set of class nftset.AnyClass that has a copy of a key of b. There is none if b is read only after a hit in another
// set, or directly. The canary's keys have no copy either, so that they cost other packets nothing.
func (d DirectSets) AnyOf(b nftset.Base, k nfnetlink.Key) (nftset.Base, bool) {
	t, _ := nftset.Terms(b.Class)
	if b.Kind == nftset.Chain || b.Class == nftset.AnyClass || d[b] || t.Kind == enforce.Bridge || t.Kind == enforce.Here {
		return nftset.Base{}, false
	}
	return nftset.Base{Class: nftset.AnyClass, Kind: b.Kind, Bits: b.Bits}, !slices.Contains(canaryPlaces(), nftset.Place{Base: b, Key: k})
}

//nolint:gochecknoglobals // nothing changes it
var canaryPlaces = sync.OnceValue(func() (list []nftset.Place) {
	for _, e := range testpacket.Elements() {
		b, k, _ := nftset.KeyOf(e)
		list = append(list, nftset.Place{Base: b, Key: k})
	}
	return list
})

// AnyCounts has, for each key in the sets for the first look, the number of elements with this key.
type AnyCounts map[nftset.Place]int

func (c AnyCounts) count(direct DirectSets, b nftset.Base, k nfnetlink.Key, by int) {
	if set, has := direct.AnyOf(b, k); has {
		c[nftset.Place{Base: set, Key: k}] += by
	}
}

// Changes returns the keys that the sets of the first look gain and lose when other sets change, and by how much each count changes.
func (c AnyCounts) Changes(direct DirectSets, add, remove []Change) (added, removed []Change, differences AnyCounts) {
	differences = AnyCounts{}
	seen := make(map[enforce.Element]bool, len(add)+len(remove))
	for by, list := range map[int][]Change{1: add, -1: remove} {
		for _, one := range list {
			if !seen[one.Element] { // a delta may have an element twice
				seen[one.Element] = true
				differences.count(direct, one.Base, one.Key, by)
			}
		}
	}
	for p, by := range differences {
		switch {
		case c[p] == 0 && by > 0:
			added = append(added, Change{Base: p.Base, Key: p.Key})
		case c[p] > 0 && c[p]+by == 0:
			removed = append(removed, Change{Base: p.Base, Key: p.Key})
		}
	}
	return added, removed, differences
}

// Add applies the differences that Changes has returned.
func (c AnyCounts) Add(differences AnyCounts) {
	for p, by := range differences {
		if c[p] += by; c[p] == 0 {
			delete(c, p)
		}
	}
}

// inspectAny returns the keys that the sets for the first look must have, given the keys of all other sets.
// A set with other keys is replaced: another release, which may copy other keys, may have run meanwhile.
func (in *Inspection) inspectAny(candidates map[nftset.ID]candidate,
	present map[nftset.Base]map[nfnetlink.Key]presence) map[nftset.Base]map[nfnetlink.Key]presence {
	in.Any = AnyCounts{}
	direct, copies := DirectOf(in.Sets), map[nftset.Base]map[nfnetlink.Key]presence{}
	for b, keys := range present {
		for k := range keys {
			in.Any.count(direct, b, k, 1)
		}
	}
	for p := range in.Any {
		if copies[p.Base] == nil {
			copies[p.Base] = map[nfnetlink.Key]presence{}
		}
		copies[p.Base][p.Key] = presence{}
	}
	for id, c := range candidates {
		if id.Base.Class != nftset.AnyClass {
			continue
		}
		keys := copies[id.Base]
		if slices.ContainsFunc(c.state.Elements, func(e nfnetlink.Element) bool { _, wanted := keys[e.Key]; return !wanted }) {
			delete(candidates, id)
			continue
		}
		copies[id.Base] = keys // also if it is empty: see KeptEmpty
		for _, e := range c.state.Elements {
			keys[e.Key] = presence{families: keys[e.Key].families | familyBit(id.Family)}
		}
	}
	return copies
}

// Change is an element to add or remove, and its location in the kernel.
type Change struct {
	Element enforce.Element
	Base    nftset.Base
	Key     nfnetlink.Key
	Chain   string // to which an element of a verdict map jumps
}

// Place returns the set and the key of the element.
func (c Change) Place() nftset.Place { return nftset.Place{Base: c.Base, Key: c.Key} }
