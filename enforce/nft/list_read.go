package nft

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
)

// errTampered is returned when the tables of lists are not as Lists left them.
var errTampered = errors.New("another program changed the tables of lists")

// listSpots is how many random elements are read to confirm that the kernel has the content whose hash is in the marker. If 1% of the
// content is missing, the sample shows it with a probability of 98%.
const listSpots = 400

// foundLists is what the kernel holds for lists, without the elements.
type foundLists struct {
	tables ruleset           // without the sets of prefixes
	used   []listSet         // sets that rules look into, in the order of their rules
	sizes  map[string]uint32 // of the sets in used
	unused []nameIn          // ours by name, but no rule looks into them
	newest map[listBase]int  // the highest generation of each set
	coarse []coarseSet       // those that rules look into
	marker listMarker
	// lacking has sets that rules use and that some table lacks or has with another type. wrong has only the latter.
	lacking, wrong []nameIn
}

func (in foundLists) exists() bool {
	for _, t := range in.tables {
		if t.exists {
			return true
		}
	}
	return false
}

// problems describes the differences from the tables that the sets in use need.
func (in foundLists) problems(families tables) []string {
	list := declareLists(families, in.used, in.coarse...).problems(in.tables)
	for _, s := range in.lacking {
		list = append(list, fmt.Sprintf("set %s %s is missing or has another type", s.family, s.name))
	}
	return list
}

// find reads the tables. at is the moment before the reading.
func (k *Lists) find(ctx context.Context) (in foundLists, at moment, err error) {
	at, err = k.read(ctx, onlyMarker, func(r ruleset) bool {
		in = findLists(k.families, r)
		return len(in.problems(k.families)) == 0
	})
	return in, at, err
}

// findLists analyses tables. It removes the sets of prefixes from the ruleset.
func findLists(families tables, r ruleset) foundLists {
	in := foundLists{tables: r, sizes: make(map[string]uint32), newest: make(map[listBase]int), marker: readListMarker(r, families)}
	r.distrustCopy(families)
	looked := make(map[nameIn]bool)
	names := make(map[string]bool)
	declared := declareLists(families, nil)
	for f, t := range r {
		for name, c := range t.chains {
			if declared[f].chains[name] == nil {
				delete(t.chains, name) // the chain of a device, or of another program
				continue
			}
			for _, rule := range c.rules {
				for set := range lookupSets(rule) {
					looked[nameIn{f, set}] = true
				}
			}
		}
		for name := range t.sets {
			names[name] = true
		}
	}
	in.findCoarse(looked)
	for name := range names {
		if b, generation, ours := parseListName(name); ours {
			in.newest[b] = max(in.newest[b], generation)
			in.sortOut(families, listSet{b, name}, looked)
		}
	}
	for f, t := range r {
		maps.DeleteFunc(t.sets, func(name string, _ *nftSet) bool { return declared[f].sets[name] == nil })
	}
	for _, hits := range r.of(netdev).sets {
		if !hits.userData { // see integerKeys
			hits.keyType = 0 // so that the repair replaces the set
		}
	}
	sortSets(in.used)
	return in
}

// sortOut finds out whether a set of prefixes is in use, and which tables lack it.
func (in *foundLists) sortOut(families tables, s listSet, looked map[nameIn]bool) {
	var there, wrong, lacking []nameIn
	used, size := false, uint32(math.MaxUint32)
	for _, f := range families {
		at := nameIn{f, s.name}
		set := in.tables[f].sets[s.name]
		if set != nil {
			there = append(there, at)
		}
		switch {
		case set != nil && set.sameType(s.base.spec(0)):
			used, size = used || looked[at], min(size, set.size)
			continue
		case set != nil:
			wrong = append(wrong, at)
		}
		lacking = append(lacking, at)
	}
	if !used {
		in.unused = append(in.unused, there...)
		return
	}
	in.used, in.sizes[s.name] = append(in.used, s), size
	in.wrong, in.lacking = append(in.wrong, wrong...), append(in.lacking, lacking...)
}

// spots asks the kernel for n random elements of the lists, and reports whether it has all of them.
func (k *Lists) spots(ctx context.Context, l *enforce.Lists, sets map[listBase]*liveSet, n int) (bool, error) {
	var queries []nfnetlink.Query
	for e := range l.Some(n, rand.Uint64()) {
		b, key := keyOfList(e)
		s := sets[b]
		if s == nil {
			return false, nil
		}
		for _, f := range k.families {
			queries = append(queries, nfnetlink.Query{Family: f, Set: s.name, Key: key[:b.base.keyLen()]})
		}
		queries = append(queries, k.coarseQueries(e.Prefix)...)
	}
	answers, err := k.wire.Get(ctx, k.opts.Table, queries)
	if err != nil {
		return false, err
	}
	return !slices.ContainsFunc(answers, func(a nfnetlink.Answer) bool { return !a.Found }), nil
}
