package nft

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/enforce/nft/internal/listlayout"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// Each prefix length in the lists costs a packet one lookup. A coarse set has all networks of one length that overlap a listed prefix, so
// one lookup rules out all lengths. It only saves time: when prefixes change, the rules do without it until Sweep has made a new one.

// changesPrefixes reports whether more than single addresses change.
func changesPrefixes(deltas map[listlayout.Base]*listDelta) bool {
	for b := range deltas {
		if b.Base.Masked() {
			return true
		}
	}
	return false
}

// retireCoarse makes the next rules do without the coarse sets, and Bring delete them.
func (k *Lists) retireCoarse() {
	for _, s := range k.coarse {
		for _, f := range ruleset.ListTables() {
			k.unused = append(k.unused, ruleset.NameIn{Family: f, Name: s.SetName()})
		}
	}
	k.coarse, k.coarseDue = nil, true
}

// makeCoarse loads the coarse sets and lets the rules use them, if the content of all sets in force is known.
func (k *Lists) makeCoarse(ctx context.Context) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.coarseDue || k.have == nil || k.tables == nil || len(k.legacy)+len(k.stale)+len(k.unused) > 0 {
		return nil
	}
	if time.Since(k.coarseFailed) < time.Minute { // an error leads to a Bring, and that to the next Sweep
		return nil
	}
	if _, err := k.connected(); err != nil {
		return err
	}
	k.coarseDue = false
	w := k.begin(ctx, map[listlayout.Base]*nftset.Live{})
	w.Families = ruleset.ListTables()
	var made []listlayout.CoarseSet
	for _, s := range listlayout.CoarseSets() {
		keys, b := k.coarseKeys(s), s.ListBase()
		if len(keys) == 0 {
			continue
		}
		made, w.sets[b] = append(made, s), &nftset.Live{Name: s.SetName(), Size: roomFor(2 * len(keys))} // empty buckets make misses faster
		w.addListSet(b, w.sets[b])
		for key := range keys {
			w.put(w.add, b, key)
		}
	}
	if len(made) == 0 {
		return nil
	}
	want := listlayout.Declare(k.families, inForce(k.live, nil), made...)
	w.Replace(k.tables, want)
	if w.flush(); w.err != nil {
		k.coarseFailed = time.Now()
		return fmt.Errorf("load the coarse sets: %w", k.lost(w.err))
	}
	k.tables, k.coarse = want, made
	return nil
}

// coarseKeys returns the content of a coarse set, nil if the set would not be worth having.
func (k *Lists) coarseKeys(s listlayout.CoarseSet) map[nfnetlink.Key]bool {
	covered := slices.DeleteFunc(inForce(k.live, nil), func(set listlayout.Set) bool { return !s.Covers(set.Base.Base) })
	if len(covered) < listlayout.MinCoarseLengths {
		return nil
	}
	keys := map[nfnetlink.Key]bool{}
	for e := range k.have.All() {
		for _, key := range s.Keys(e.Prefix) {
			keys[key] = true
		}
		if len(keys) > listlayout.MaxCoarseKeys {
			return nil
		}
	}
	return keys
}

// coarseQueries returns queries for a key that the coarse sets must have for a listed prefix.
func (k *Lists) coarseQueries(p netip.Prefix) (queries []nfnetlink.Query) {
	for _, s := range k.coarse {
		if keys := s.Keys(p); len(keys) > 0 {
			for _, f := range ruleset.ListTables() {
				queries = append(queries, nfnetlink.Query{Family: f, Set: s.SetName(), Key: keys[0][:s.KeyLen()]})
			}
		}
	}
	return queries
}
