package sharedconfig

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/text"
)

// nodeKeys is what one member has published.
type nodeKeys struct {
	id   string
	keys Keys
}

// ofMembers returns the keys of all members, the oldest member first.
func ofMembers(view *fsm.View) (all []nodeKeys) {
	for _, n := range slices.SortedStableFunc(view.Members(), func(a, b *fsm.Node) int { return a.JoinedAt.Compare(b.JoinedAt) }) {
		r, _ := published.Get(view, n.ID)
		all = append(all, nodeKeys{n.ID, r.all().ComparedIn(view.Format())})
	}
	return all
}

// proposed returns each key that a node has ever set, with the value of the first node that sets it now.
func proposed(nodes []nodeKeys) Keys {
	all := Keys{}
	for _, n := range nodes {
		for key, value := range n.keys {
			if all[key] == "" || all[key] == Any {
				all[key] = cmp.Or(value, all[key])
			}
		}
	}
	return all
}

// OfFleet returns the fleet's values. A key on which the nodes have never agreed has the value of the oldest node that sets it.
func OfFleet(view *fsm.View) Keys {
	all := proposed(ofMembers(view))
	r, _ := agreed.Get(view, fleetID)
	maps.Copy(all, r.Keys)
	return all
}

// Lookup returns a key's value as OfFleet does, or the one in own if no node has published any. Unless isAgreed is true, the value may be a
// mistake on one node, so the caller must not delete or replace anything because of it.
func Lookup(view *fsm.View, key string, own Keys) (value string, isAgreed bool) {
	r, _ := agreed.Get(view, fleetID)
	if value, isAgreed = r.Keys[key]; isAgreed {
		return value, true
	}
	return cmp.Or(proposed(ofMembers(view))[key], own[key]), false
}

// Publish returns the ops that store a node's keys; none if they are stored already.
func Publish(view *fsm.View, node string, own Keys) []fsm.Op {
	stored, _ := published.Get(view, node)
	old, next := stored.all(), Keys{}
	for key := range old {
		next[key] = ""
	}
	for key, value := range own {
		if value != "" {
			next[key] = value
		}
	}
	if maps.Equal(next, old) {
		return nil
	}
	return []fsm.Op{published.Put(node, record{Keys: next}, nil)}
}

// Agree returns the ops that store the values on which all members agree, and that forget retired nodes.
func Agree(view *fsm.View) (ops []fsm.Op) {
	for o := range published.Objects(view) {
		if n, known := view.Node(o.ID); !known || !n.Member() {
			ops = append(ops, published.Delete(o.ID, o.Revision))
		}
	}
	nodes := ofMembers(view)
	stored, _ := agreed.Object(view, fleetID)
	old, _ := agreed.Decode(stored)
	next := Keys{}
	maps.Copy(next, old.Keys)
	for key, value := range proposed(nodes) {
		if !slices.ContainsFunc(nodes, func(n nodeKeys) bool { return !match(n.keys[key], value) }) {
			next[key] = value
		}
	}
	if !maps.Equal(next, old.Keys) {
		ops = append(ops, agreed.Replace(fleetID, record{Keys: next}, stored))
	}
	return ops
}

// Problem names the sections and nodes that differ from the fleet, "" if none do.
func Problem(view *fsm.View) string {
	const maxNodes, maxLines = 5, 12
	fleet, nodes := OfFleet(view), map[string][]string{}
	for _, n := range ofMembers(view) {
		for _, line := range n.keys.Differences(fleet) {
			nodes[line] = append(nodes[line], n.id)
		}
	}
	var lines []string
	for _, line := range slices.Sorted(maps.Keys(nodes)) {
		lines = append(lines, strings.Replace(line, "]", "] on "+text.FirstFew(nodes[line], maxNodes, ", "), 1))
	}
	return text.FirstFew(lines, maxLines, "; ")
}
