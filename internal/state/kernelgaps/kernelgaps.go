// Package kernelgaps records in the state which kinds of blocks the kernels of nodes lack, so that the API can warn without asking them.
package kernelgaps

import (
	"slices"

	"github.com/palisade/palisade/fsm"
)

// Publish returns the ops that store what a node lacks, and that forget retired nodes. It returns none if the state is up to date.
func Publish(view *fsm.View, node string, missing []fsm.Kind) (ops []fsm.Op) {
	for o := range published.Objects(view) {
		if o.ID == node && len(missing) == 0 || o.ID != node && !isMember(view, o.ID) {
			ops = append(ops, published.Delete(o.ID, 0))
		}
	}
	if stored, _ := published.Get(view, node); len(missing) > 0 && !slices.Equal(stored.Kinds, missing) {
		ops = append(ops, published.Put(node, gaps{missing}, nil))
	}
	return ops
}

// NodesWithout returns the members whose kernels lack a kind of block.
func NodesWithout(view *fsm.View, kind fsm.Kind) (nodes []string) {
	for o, g := range published.All(view) {
		if slices.Contains(g.Kinds, kind) && isMember(view, o.ID) {
			nodes = append(nodes, o.ID)
		}
	}
	return nodes
}

func isMember(view *fsm.View, id string) bool {
	n, known := view.Node(id)
	return known && n.Member()
}
