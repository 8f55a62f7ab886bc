package blocklayout

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// Inspection has the elements of blocks that were found in a ruleset, and the tables that are needed to enforce all of them.
type Inspection struct {
	Families ruleset.Families
	Have     ruleset.Ruleset            // our part of the ruleset
	Tables   ruleset.Ruleset            // the wanted tables, without the chains of treatments
	Want     ruleset.Ruleset            // the wanted tables, with the chains of treatments
	Sets     map[nftset.ID]*nftset.Live // the sets that tables has
	Elements map[enforce.Element]struct{}
	Jumps    map[nftset.Place]enforce.Treatment
	Any      AnyCounts
	Index    uint64
	// MarkerLost reports that there are elements but no log index.
	MarkerLost bool

	Problems []string       // differences from the tables that we write
	Lacking  nftset.Grouped // elements to add
	Junk     []setElements  // elements that are not ours
}

type setElements struct {
	ID       nftset.ID
	Set      string
	Elements []nfnetlink.Element
}

// presence has the tables that contain an element, and its chain.
type presence struct {
	families uint8
	chain    string
}

func (in *Inspection) problem(format string, args ...any) {
	in.Problems = append(in.Problems, fmt.Sprintf(format, args...))
}

// candidate is a generation of a set that may stay in use.
type candidate struct {
	name       string
	generation int
	state      *ruleset.Set
}

// Inspect compares a ruleset with the layout of blocks. It is pure. An element that only one of the tables has counts as present: our own
// transactions change all tables, so another program deleted it from the others.
func Inspect(families ruleset.Families, r ruleset.Ruleset, sizes func(nftset.Base) uint32) Inspection {
	in := Inspection{
		Families: families,
		Have:     OnlyBlocks(r, families),
		Sets:     make(map[nftset.ID]*nftset.Live),
		Jumps:    make(map[nftset.Place]enforce.Treatment),
		Lacking:  make(nftset.Grouped),
		Index:    r.Index(families),
	}
	candidates := make(map[nftset.ID]candidate)
	newest := make(map[nftset.ID]int) // the highest generation of each set
	for _, f := range families {
		in.pick(f, candidates, newest)
	}
	largest := 0
	for _, c := range candidates {
		largest = max(largest, len(c.state.Elements))
	}
	in.Elements = make(map[enforce.Element]struct{}, largest)
	present := make(map[nftset.Base]map[nfnetlink.Key]presence)
	for _, b := range nftset.ExactBases() {
		present[b] = nil
	}
	for _, id := range nftset.Sorted(maps.Keys(candidates)) {
		if id.Base.Class != nftset.AnyClass && !in.readElements(id, candidates[id], present) {
			in.problem("set %s %s has other chains than that of the other table", id.Family, candidates[id].name)
			delete(candidates, id)
		}
	}
	choose := func(sets map[nftset.Base]map[nfnetlink.Key]presence) {
		for b, keys := range sets {
			for _, f := range families {
				if b.In(f) {
					id := nftset.ID{Family: f, Base: b}
					c, found := candidates[id]
					in.chooseGeneration(id, c, found, newest[id], keys, sizes(b))
				}
			}
		}
	}
	choose(present)
	choose(in.inspectAny(candidates, present))
	in.Tables = Declare(families, noBlocks(families), nil, in.Sets)
	treatments := TreatmentsOf(in.Have)
	for _, t := range treatments {
		in.Elements[enforce.Element{Treatment: t}] = struct{}{}
	}
	in.Want = in.Tables.With(DeclareTreatments(families, treatments))
	in.Problems = append(in.Problems, in.Want.Problems(in.Have)...)
	in.MarkerLost = len(in.Elements) > 0 && in.Index == 0
	slices.Sort(in.Problems)
	return in
}

// pick selects the generation of each set that is in use. Others were left by a process that ended while a set grew.
func (in *Inspection) pick(f nfnetlink.Family, candidates map[nftset.ID]candidate, newest map[nftset.ID]int) {
	t := in.Have[f]
	used := make(map[string]bool)
	for _, c := range t.Chains {
		for _, rule := range c.Rules {
			for name := range ruleset.LookupSets(rule) {
				used[name] = true
			}
		}
	}
	better := func(a, b candidate) bool {
		if used[a.name] != used[b.name] {
			return used[a.name]
		}
		return cmp.Or(cmp.Compare(len(a.state.Elements), len(b.state.Elements)), cmp.Compare(a.generation, b.generation)) > 0
	}
	for name, s := range t.Sets {
		b, generation, ours := nftset.ParseName(name)
		if !ours {
			continue // the set of the index marker
		}
		id := nftset.ID{Family: f, Base: b}
		newest[id] = max(newest[id], generation)
		want := b.Spec(0, 0)
		unreadable := (s.Flags^want.Flags)&(unix.NFT_SET_INTERVAL|unix.NFT_SET_MAP) != 0
		if !b.In(f) || unreadable || s.KeyType != want.KeyType || s.KeyLen != want.KeyLen {
			continue
		}
		c := candidate{name, generation, s}
		if old := candidates[id]; old.state == nil || better(c, old) {
			candidates[id] = c
		}
	}
}

// readElements adds the elements of a set to present. If an element has another chain in another table, it returns false and adds nothing.
func (in *Inspection) readElements(id nftset.ID, c candidate, present map[nftset.Base]map[nfnetlink.Key]presence) bool {
	keys := present[id.Base]
	for _, e := range c.state.Elements {
		if known, ok := keys[e.Key]; ok && known.chain != e.Chain {
			return false
		}
	}
	if len(keys) == 0 {
		keys = make(map[nfnetlink.Key]presence, len(c.state.Elements))
		present[id.Base] = keys
	}
	var junk []nfnetlink.Element
	decoder, chained := nftset.NewDecoder(id.Base), id.Base.Chained()
	for _, e := range c.state.Elements {
		if known, ok := keys[e.Key]; ok { // from the same set in another table, so the element is in Elements already
			keys[e.Key] = presence{known.families | familyBit(id.Family), e.Chain}
			continue
		}
		el, ok := decoder.Element(e.Key, e.Chain)
		if !ok {
			junk = append(junk, e)
			continue
		}
		keys[e.Key] = presence{familyBit(id.Family), e.Chain}
		in.Elements[el] = struct{}{}
		if chained {
			in.Jumps[nftset.Place{Base: id.Base, Key: e.Key}] = el.Treatment
		}
	}
	if len(junk) > 0 {
		in.problem("set %s %s has %d elements that are not ours", id.Family, c.name, len(junk))
		in.Junk = append(in.Junk, setElements{id, c.name, junk})
	}
	return true
}

// familyBit returns the bit that stands for the family. Eight bits are enough, because the numbers of all families are below eight.
func familyBit(f nfnetlink.Family) uint8 { return 1 << f }

// chooseGeneration decides whether the set c can stay in use. If not, a new generation replaces it and takes over its counters. In both
// cases chooseGeneration records the elements that must be added.
func (in *Inspection) chooseGeneration(id nftset.ID, c candidate, found bool, newest int, keys map[nfnetlink.Key]presence, size uint32) {
	if len(keys) == 0 && id.Base.Transient() {
		return
	}
	live := &nftset.Live{Name: c.name, Generation: c.generation, Count: len(keys)}
	in.Sets[id] = live
	if found {
		live.Size = c.state.Size
	}
	unprintable := found && id.Family == ruleset.Netdev && !c.state.UserData // see ruleset/userdata.go
	if !found || unprintable || !c.state.SameType(id.Base.Spec(0, 0)) || c.state.Size < uint32(len(keys)) {
		if found {
			in.problem("set %s %s has flags %#x, size %d, counters: %t", id.Family, c.name, c.state.Flags, c.state.Size, c.state.Counter)
			for _, e := range c.state.Elements {
				if _, ok := keys[e.Key]; ok {
					in.Lacking[id] = append(in.Lacking[id], e)
				}
			}
		}
		live.Generation, live.Size = newest+1, nftset.Fit(max(size, live.Size), len(keys))
		live.Name = id.Base.Name(live.Generation)
	}
	missing := 0
	for k, p := range keys {
		if p.families&familyBit(id.Family) == 0 {
			in.Lacking[id] = append(in.Lacking[id], nfnetlink.Element{Key: k, Chain: p.chain})
			missing++
		}
	}
	if missing > 0 {
		in.problem("set %s %s lacks %d elements that the other table has", id.Family, id.Base, missing)
	}
}
