package nft

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/internal/testpacket"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// directSets has the sets that the first look reads directly: those of dropped single addresses, once they have grown. A copy of so many
// keys would have to be read again at each start of the agent.
type directSets map[nftset.Base]bool

// note records a set of a size, if the first look reads it directly.
func (d directSets) note(id nftset.ID, size uint32) {
	b := id.Base
	singleAddresses := b.Class == "" && (b.Kind == nftset.IPv4 || b.Kind == nftset.IPv6) && !b.Masked()
	if singleAddresses && size > nftset.FirstSize && id.Family != ruleset.Netdev {
		d[b] = true
	}
}

func directOf(sets map[nftset.ID]*nftset.Live) directSets {
	d := directSets{}
	for id, s := range sets {
		d.note(id, s.Size)
	}
	return d
}

// anyOf returns the set of class nftset.AnyClass that has a copy of a key of b. There is none if b is read only after a hit in another
// set, or directly. The canary's keys have no copy either, so that they cost other packets nothing.
func (d directSets) anyOf(b nftset.Base, k nfnetlink.Key) (nftset.Base, bool) {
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

// anyCounts has, for each key in the sets for the first look, the number of elements with this key.
type anyCounts map[nftset.Place]int

func (c anyCounts) count(direct directSets, b nftset.Base, k nfnetlink.Key, by int) {
	if set, has := direct.anyOf(b, k); has {
		c[nftset.Place{Base: set, Key: k}] += by
	}
}

// changes returns the keys that the sets of the first look gain and lose when other sets change, and by how much each count changes.
func (c anyCounts) changes(direct directSets, add, remove []change) (added, removed []change, differences anyCounts) {
	differences = anyCounts{}
	seen := make(map[enforce.Element]bool, len(add)+len(remove))
	for by, list := range map[int][]change{1: add, -1: remove} {
		for _, one := range list {
			if !seen[one.element] { // a delta may have an element twice
				seen[one.element] = true
				differences.count(direct, one.base, one.key, by)
			}
		}
	}
	for p, by := range differences {
		switch {
		case c[p] == 0 && by > 0:
			added = append(added, change{base: p.Base, key: p.Key})
		case c[p] > 0 && c[p]+by == 0:
			removed = append(removed, change{base: p.Base, key: p.Key})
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

// inspectAny returns the keys that the sets for the first look must have, given the keys of all other sets.
// A set with other keys is replaced: an earlier release, which copies other keys or none, may have run meanwhile.
func (in *inspection) inspectAny(candidates map[nftset.ID]candidate,
	present map[nftset.Base]map[nfnetlink.Key]presence) map[nftset.Base]map[nfnetlink.Key]presence {
	in.any = anyCounts{}
	direct, copies := directOf(in.sets), map[nftset.Base]map[nfnetlink.Key]presence{}
	for b, keys := range present {
		for k := range keys {
			in.any.count(direct, b, k, 1)
		}
	}
	for p := range in.any {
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

// dropEmpty deletes the sets that were kept empty, once keepEmptyFor has passed.
func (k *Kernel) dropEmpty(ctx context.Context) error {
	var p plan
	now := time.Now()
	for id, s := range k.sets {
		if id.Base.KeptEmpty() && s.Count == 0 && now.Sub(s.Changed) > keepEmptyFor {
			p.drop = append(p.drop, id)
		}
	}
	if len(p.drop) == 0 {
		return nil
	}
	return k.write(ctx, p, k.index)
}

const keepEmptyFor = time.Minute

// dropCopies deletes the copied keys of sets that the first look reads directly now, and did not before.
func (k *Kernel) dropCopies(ctx context.Context, before directSets) error {
	direct := directOf(k.sets)
	if len(direct) == len(before) {
		return nil
	}
	var list []change
	for e := range k.shadow {
		if b, key, err := nftset.KeyOf(e); err == nil && direct[b] {
			list = append(list, change{element: e, base: b, key: key})
		}
	}
	_, removed, differences := k.any.changes(before, nil, list)
	p := k.plan(nil, removed)
	if err := k.write(ctx, p, k.index); err != nil {
		return err
	}
	k.record(p, k.index)
	k.any.add(differences)
	return nil
}
