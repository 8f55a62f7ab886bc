package nft

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/listlayout"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
	"github.com/palisade/palisade/fsm"
)

// Release stops dropping packets of protected prefixes (guards): it removes overlapping prefixes from all sets in force, and adds the parts
// around the guards. It is for a node that has not caught up with the log and so may not remove anything else yet. Without Release, lists
// that an earlier process loaded could drop packets that the node needs to catch up. The lists of the next Bring must have been compiled
// with the same guards.
//
// The content of the sets is not known. So the kernel is asked for each prefix that contains a guard, and, for each prefix length, for all
// prefixes inside a guard if there are at most 256 of them.
func (k *Lists) Release(ctx context.Context, guards []netip.Prefix) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	err := k.known(ctx, nil)
	if err == nil && len(k.live)+len(k.legacy) > 0 {
		err = k.release(ctx, guards)
	}
	if err != nil {
		return fmt.Errorf("take guards out of the lists: %w", k.lost(err))
	}
	return nil
}

// Leftover reports whether the kernel drops more than the lists of the last Bring, because that call was not allowed to remove anything.
func (k *Lists) Leftover() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.have != nil && len(k.legacy)+len(k.stale) > 0
}

func (k *Lists) release(ctx context.Context, guards []netip.Prefix) error {
	if k.tables == nil {
		if err := k.repair(ctx); err != nil {
			return err
		}
	}
	gone := make(map[ruleset.NameIn][]nfnetlink.Element)
	around := make(map[listlayout.Base][]nfnetlink.Key)
	for _, s := range inForce(k.live, k.legacy) {
		found, err := k.overlapping(ctx, s, guards)
		if err != nil {
			return err
		}
		for p, families := range found {
			b, key := listlayout.KeyOf(enforce.ListElement{Direction: s.Base.Direction, Prefix: p})
			for _, f := range families {
				gone[ruleset.NameIn{Family: f, Name: s.Name}] = append(gone[ruleset.NameIn{Family: f, Name: s.Name}], nfnetlink.Element{Key: key})
			}
			holes := slices.DeleteFunc(slices.Clone(guards), func(g netip.Prefix) bool { return !g.Overlaps(p) })
			slices.SortFunc(holes, netip.Prefix.Compare)
			for piece := range fsm.Carve(p, holes) {
				at, key := listlayout.KeyOf(enforce.ListElement{Direction: s.Base.Direction, Prefix: piece})
				around[at] = append(around[at], key)
			}
			if live := k.live[b]; live != nil && live.Name == s.Name {
				k.stale[b] = true
			}
		}
	}
	if len(gone) == 0 {
		return nil
	}
	// The pieces go into sets of their own, because the free space of the sets in force is not known.
	sets := make(map[listlayout.Base]*nftset.Live, len(around))
	w := k.begin(ctx, sets)
	legacy := slices.Clone(k.legacy)
	for b, keys := range around {
		sets[b] = k.newSet(b, len(keys))
		legacy = append(legacy, listlayout.Set{Base: b, Name: sets[b].Name})
		w.addListSet(b, sets[b])
		for _, key := range keys {
			w.put(w.add, b, key)
		}
	}
	w.flush() // the parts around the guards must be there before the prefixes are removed
	if w.err != nil {
		return w.err
	}
	k.retireCoarse()
	want, marker := listlayout.Declare(k.families, inForce(k.live, legacy)), listlayout.Marker{Index: k.marker.Index}
	w.Replace(k.tables, want)
	for s, list := range gone {
		b, _, _ := listlayout.ParseName(s.Name)
		w.DeleteElements(ruleset.Families{s.Family}, s.Name, b.Base.KeyLen(), list)
	}
	w.SetMarker(marker.Index, marker.Note())
	w.flush()
	if w.err == nil {
		k.legacy, k.tables, k.marker = legacy, want, marker
	}
	return w.err
}

// overlapping returns the prefixes in a set that overlap one of the guards, and the families whose tables have them.
func (k *Lists) overlapping(ctx context.Context, s listlayout.Set, guards []netip.Prefix) (map[netip.Prefix][]nfnetlink.Family, error) {
	asked := make(map[netip.Prefix]bool)
	var prefixes []netip.Prefix // the prefix of each query
	var queries []nfnetlink.Query
	for _, g := range guards {
		for p := range s.Base.Near(g) {
			if asked[p] {
				continue
			}
			asked[p] = true
			_, key := listlayout.KeyOf(enforce.ListElement{Direction: s.Base.Direction, Prefix: p})
			for _, f := range k.families {
				prefixes, queries = append(prefixes, p), append(queries, nfnetlink.Query{Family: f, Set: s.Name, Key: key[:s.Base.Base.KeyLen()]})
			}
		}
	}
	answers, err := k.wire.Get(ctx, k.opts.Table, queries)
	found := make(map[netip.Prefix][]nfnetlink.Family)
	for i, a := range answers {
		if a.Found {
			found[prefixes[i]] = append(found[prefixes[i]], queries[i].Family)
		}
	}
	return found, err
}
