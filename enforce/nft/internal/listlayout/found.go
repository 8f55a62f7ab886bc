package listlayout

import (
	"encoding/hex"
	"fmt"
	"maps"
	"math"
	"strings"

	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// Found is what the kernel contains for lists, without the elements.
type Found struct {
	Tables ruleset.Ruleset   // without the sets of prefixes
	Used   []Set             // sets that rules look into, in the order of their rules
	Sizes  map[string]uint32 // of the sets in used
	Unused []ruleset.NameIn  // ours by name, but no rule looks into them
	Newest map[Base]int      // the highest generation of each set
	Coarse []CoarseSet       // those that rules look into
	Marker Marker
	// Lacking has sets that rules use and that some table lacks or has with another type. Wrong has only the latter.
	Lacking, Wrong []ruleset.NameIn
}

// findCoarse finds the coarse sets that the rules of all tables use. Others are left over, and may be outdated.
func (in *Found) findCoarse(looked map[ruleset.NameIn]bool) {
	for _, s := range CoarseSets() {
		var found []ruleset.NameIn
		used := true
		for _, f := range ruleset.ListTables() {
			at := ruleset.NameIn{Family: f, Name: s.SetName()}
			if in.Tables.Of(f).Sets[at.Name] != nil {
				found = append(found, at)
			}
			used = used && looked[at]
		}
		if used {
			in.Coarse = append(in.Coarse, s)
		} else {
			in.Unused = append(in.Unused, found...)
		}
	}
}

// Exists reports whether the kernel has any of the tables.
func (in Found) Exists() bool {
	for _, t := range in.Tables {
		if t.Exists {
			return true
		}
	}
	return false
}

// Problems describes the differences from the tables that the sets in use need.
func (in Found) Problems(families ruleset.Families) []string {
	list := Declare(families, in.Used, in.Coarse...).Problems(in.Tables)
	for _, s := range in.Lacking {
		list = append(list, fmt.Sprintf("set %s %s is missing or has another type", s.Family, s.Name))
	}
	return list
}

// sortOut finds out whether a set of prefixes is in use, and which tables lack it.
func (in *Found) sortOut(families ruleset.Families, s Set, looked map[ruleset.NameIn]bool) {
	var there, wrong, lacking []ruleset.NameIn
	used, size := false, uint32(math.MaxUint32)
	for _, f := range families {
		at := ruleset.NameIn{Family: f, Name: s.Name}
		set := in.Tables[f].Sets[s.Name]
		if set != nil {
			there = append(there, at)
		}
		switch {
		case set != nil && set.SameType(s.Base.Spec(0)):
			used, size = used || looked[at], min(size, set.Size)
			continue
		case set != nil:
			wrong = append(wrong, at)
		}
		lacking = append(lacking, at)
	}
	if !used {
		in.Unused = append(in.Unused, there...)
		return
	}
	in.Used, in.Sizes[s.Name] = append(in.Used, s), size
	in.Wrong, in.Lacking = append(in.Wrong, wrong...), append(in.Lacking, lacking...)
}

// Find analyses tables. It removes the sets of prefixes from the ruleset.
func Find(families ruleset.Families, r ruleset.Ruleset) Found {
	in := Found{Tables: r, Sizes: make(map[string]uint32), Newest: make(map[Base]int), Marker: readListMarker(r, families)}
	r.DistrustCopy(families)
	looked := make(map[ruleset.NameIn]bool)
	names := make(map[string]bool)
	declared := Declare(families, nil)
	ours := make(map[ruleset.NameIn]bool)
	for _, c := range Chains(families) {
		ours[ruleset.NameIn{Family: c.Family, Name: c.name}] = true
	}
	for f, t := range r {
		for name, c := range t.Chains {
			if !ours[ruleset.NameIn{Family: f, Name: name}] {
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
		if b, generation, ours := ParseName(name); ours {
			in.Newest[b] = max(in.Newest[b], generation)
			in.sortOut(families, Set{b, name}, looked)
		}
	}
	for f, t := range r {
		maps.DeleteFunc(t.Sets, func(name string, _ *ruleset.Set) bool { return declared[f].Sets[name] == nil })
	}
	for _, hits := range r.Of(ruleset.Netdev).Sets {
		if !hits.UserData { // see ruleset/userdata.go
			hits.KeyType = 0 // so that the repair replaces the set
		}
	}
	SortSets(in.Used)
	return in
}

// Marker is the log index of the tables and, if they contain exactly the lists of that index, the hash of their content.
type Marker struct {
	Index uint64
	Hash  [32]byte // zero: the content is incomplete or has leftovers
}

// Note returns the end of the marker's comment, which is the only place where the hash is stored.
func (m Marker) Note() string {
	if m.Hash == [32]byte{} {
		return ", incomplete"
	}
	return fmt.Sprintf(", content %x", m.Hash)
}

// readListMarker returns the marker. The content counts as incomplete unless the comment of that marker repeats the
// index and has a hash.
func readListMarker(r ruleset.Ruleset, families ruleset.Families) (m Marker) {
	for _, e := range r.Markers(families) {
		if index := ruleset.MarkerIndex(e.Key); index >= m.Index {
			m = Marker{Index: index}
			text, ok := strings.CutPrefix(e.Comment, fmt.Sprintf("log index %d, content ", index))
			if hash, err := hex.DecodeString(text); ok && err == nil && len(hash) == len(m.Hash) {
				copy(m.Hash[:], hash)
			}
		}
	}
	return m
}
