package nft

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// errTampered is returned when the tables of lists are not as Lists left them.
var errTampered = errors.New("another program changed the tables of lists")

// listSpots is how many random elements are read to confirm that the kernel has the content whose hash is in the marker. If 1% of the
// content is missing, the sample shows it with a probability of 98%.
const listSpots = 400

// foundLists is what the kernel holds for lists, without the elements.
type foundLists struct {
	tables ruleset.Ruleset   // without the sets of prefixes
	used   []listSet         // sets that rules look into, in the order of their rules
	sizes  map[string]uint32 // of the sets in used
	unused []ruleset.NameIn  // ours by name, but no rule looks into them
	newest map[listBase]int  // the highest generation of each set
	coarse []coarseSet       // those that rules look into
	marker listMarker
	// lacking has sets that rules use and that some table lacks or has with another type. wrong has only the latter.
	lacking, wrong []ruleset.NameIn
}

func (in foundLists) exists() bool {
	for _, t := range in.tables {
		if t.Exists {
			return true
		}
	}
	return false
}

// problems describes the differences from the tables that the sets in use need.
func (in foundLists) problems(families ruleset.Families) []string {
	list := declareLists(families, in.used, in.coarse...).Problems(in.tables)
	for _, s := range in.lacking {
		list = append(list, fmt.Sprintf("set %s %s is missing or has another type", s.Family, s.Name))
	}
	return list
}

// find reads the tables. at is the moment before the reading.
func (k *Lists) find(ctx context.Context) (in foundLists, at moment, err error) {
	at, err = k.read(ctx, ruleset.OnlyMarker, func(r ruleset.Ruleset) bool {
		in = findLists(k.families, r)
		return len(in.problems(k.families)) == 0
	})
	return in, at, err
}

// findLists analyses tables. It removes the sets of prefixes from the ruleset.
func findLists(families ruleset.Families, r ruleset.Ruleset) foundLists {
	in := foundLists{tables: r, sizes: make(map[string]uint32), newest: make(map[listBase]int), marker: readListMarker(r, families)}
	r.DistrustCopy(families)
	looked := make(map[ruleset.NameIn]bool)
	names := make(map[string]bool)
	declared := declareLists(families, nil)
	for f, t := range r {
		for name, c := range t.Chains {
			if declared[f].Chains[name] == nil {
				delete(t.Chains, name) // the chain of a device, or of another program
				continue
			}
			for _, rule := range c.Rules {
				for set := range ruleset.LookupSets(rule) {
					looked[ruleset.NameIn{Family: f, Name: set}] = true
				}
			}
		}
		for name := range t.Sets {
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
		maps.DeleteFunc(t.Sets, func(name string, _ *ruleset.Set) bool { return declared[f].Sets[name] == nil })
	}
	for _, hits := range r.Of(ruleset.Netdev).Sets {
		if !hits.UserData { // see integerKeys
			hits.KeyType = 0 // so that the repair replaces the set
		}
	}
	sortSets(in.used)
	return in
}

// sortOut finds out whether a set of prefixes is in use, and which tables lack it.
func (in *foundLists) sortOut(families ruleset.Families, s listSet, looked map[ruleset.NameIn]bool) {
	var there, wrong, lacking []ruleset.NameIn
	used, size := false, uint32(math.MaxUint32)
	for _, f := range families {
		at := ruleset.NameIn{Family: f, Name: s.name}
		set := in.tables[f].Sets[s.name]
		if set != nil {
			there = append(there, at)
		}
		switch {
		case set != nil && set.SameType(s.base.spec(0)):
			used, size = used || looked[at], min(size, set.Size)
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
func (k *Lists) spots(ctx context.Context, l *enforce.Lists, sets map[listBase]*nftset.Live, n int) (bool, error) {
	var queries []nfnetlink.Query
	for e := range l.Some(n, rand.Uint64()) {
		b, key := keyOfList(e)
		s := sets[b]
		if s == nil {
			return false, nil
		}
		for _, f := range k.families {
			queries = append(queries, nfnetlink.Query{Family: f, Set: s.Name, Key: key[:b.base.KeyLen()]})
		}
		queries = append(queries, k.coarseQueries(e.Prefix)...)
	}
	answers, err := k.wire.Get(ctx, k.opts.Table, queries)
	if err != nil {
		return false, err
	}
	return !slices.ContainsFunc(answers, func(a nfnetlink.Answer) bool { return !a.Found }), nil
}

// listMarker is the log index of the tables and, if they hold exactly the lists of that index, the hash of their content.
type listMarker struct {
	index uint64
	hash  [32]byte // zero: the content is incomplete or has leftovers
}

// note returns the end of the marker's comment, which is the only place where the hash is stored.
func (m listMarker) note() string {
	if m.hash == [32]byte{} {
		return ", incomplete"
	}
	return fmt.Sprintf(", content %x", m.hash)
}

// readListMarker returns the marker. The content counts as incomplete unless the comment of that marker repeats the
// index and has a hash.
func readListMarker(r ruleset.Ruleset, families ruleset.Families) (m listMarker) {
	for _, e := range r.Markers(families) {
		if index := ruleset.MarkerIndex(e.Key); index >= m.index {
			m = listMarker{index: index}
			text, ok := strings.CutPrefix(e.Comment, fmt.Sprintf("log index %d, content ", index))
			if hash, err := hex.DecodeString(text); ok && err == nil && len(hash) == len(m.hash) {
				copy(m.hash[:], hash)
			}
		}
	}
	return m
}
