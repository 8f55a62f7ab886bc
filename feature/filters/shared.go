package filters

import (
	"slices"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
)

// The keys of the data that measures share. All values but the lengths are packed prefixes.
const protectedKey = "protected"

func listKey(name string) string { return "list " + name }

// lengthsKey is for the sets that a list has had since it was first used. A set stays although new content empties it, because its
// addresses may move to a set that is loaded only later.
func lengthsKey(name string) string { return "lengths " + name }

// packedLists remembers the packed content of the lists in use, by their hashes.
type packedLists struct{ byHash map[string][]byte }

// share implements restrict.Definition.Share.
func (l *packedLists) share(s *restrict.State, measures []measure, before restrict.Shared) restrict.Shared {
	known := l.byHash
	l.byHash = map[string][]byte{}
	if len(measures) == 0 {
		return nil
	}
	shared := restrict.Shared{protectedKey: protectedPrefixes(s.View).Pack()}
	for _, m := range measures {
		name := m.Terms.List
		if _, done := shared[listKey(name)]; name == "" || done {
			continue
		}
		shared[listKey(name)], shared[lengthsKey(name)] = before[listKey(name)], before[lengthsKey(name)]
		list, content, exists := s.View.List(name)
		if !exists { // a restored state lacks it, but its block is kept
			continue
		}
		packed, cached := known[list.Hash]
		if !cached {
			packed = content.Pack()
		}
		if !slices.Equal(packed, before[listKey(name)]) {
			shared[lengthsKey(name)] = lengthsOf(content, before[lengthsKey(name)])
		}
		shared[listKey(name)], l.byHash[list.Hash] = packed, packed
	}
	return shared
}

// protectedPrefixes returns the senders that no filter drops.
func protectedPrefixes(view *fsm.View) fsm.PrefixSet {
	var all fsm.PrefixSetBuilder
	for _, g := range view.ProtectedSenders() {
		all.Add(g.Prefix)
	}
	set, _ := all.Set()
	return set
}
