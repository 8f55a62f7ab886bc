package filters

import (
	"bytes"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
)

// The keys of the data that measures share. All values but the lengths are packed prefixes.
const (
	protectedKey = "protected" // the senders that pass all filters
	nodesKey     = "nodes"     // the addresses of nodes and gateways, which no filter with "from" drops
	thisNodeKey  = "this node" // its addresses
)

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
	shared, done := protectedSenders(s), map[string]bool{"": true}
	for i := range measures {
		name := measures[i].Terms.List
		if done[name] {
			continue
		}
		done[name] = true
		shared[listKey(name)], shared[lengthsKey(name)] = before[listKey(name)], before[lengthsKey(name)]
		list, content, exists := s.View.List(name)
		if !exists { // a restored state lacks it, but its block is kept
			continue
		}
		packed, cached := known[list.Hash]
		if !cached {
			packed = content.Pack()
		}
		if !bytes.Equal(packed, before[listKey(name)]) {
			shared[lengthsKey(name)] = lengthsOf(content, before[lengthsKey(name)])
		}
		shared[listKey(name)], l.byHash[list.Hash] = packed, packed
	}
	return shared
}

// protectedSenders returns the senders that some or all filters let pass.
func protectedSenders(s *restrict.State) restrict.Shared {
	var always, nodes, own fsm.PrefixSetBuilder
	for _, g := range s.View.AlwaysAllowedSenders() {
		always.Add(g.Prefix)
	}
	for n := range s.View.Members() {
		for _, a := range slices.Concat(n.Addresses, n.Gateways) {
			nodes.Add(netip.PrefixFrom(a, a.BitLen()))
			if n.ID == s.Local.Node && slices.Contains(n.Addresses, a) {
				own.Add(netip.PrefixFrom(a, a.BitLen()))
			}
		}
	}
	shared := restrict.Shared{}
	for key, builder := range map[string]*fsm.PrefixSetBuilder{protectedKey: &always, nodesKey: &nodes, thisNodeKey: &own} {
		set, _ := builder.Set()
		shared[key] = set.Pack()
	}
	return shared
}
