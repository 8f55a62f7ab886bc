package table

import (
	"bytes"

	"github.com/google/btree"
)

// Tree is the untyped B-tree of a table.
//
// The fields hide their generic type, and the methods are not inlined, so that importers do not compile the B-tree again.
type Tree struct {
	frozen any // a *pairTree
	work   any // a *pairTree; nil while nothing was changed since Freeze
	length int
}

type pairTree = btree.BTreeG[pair]

type pair struct {
	key   []byte
	value any
}

// branching is the degree of the trees. A change copies the tree nodes on its path, with up to 31 pairs each.
const branching = 16

// Clear removes all keys. It must be called once before the table is used, because it creates the B-tree.
//
//go:noinline
func (t *Tree) Clear() {
	less := func(a, b pair) bool { return bytes.Compare(a.key, b.key) < 0 }
	// There is no free list, because views may still use the removed tree nodes.
	*t = Tree{frozen: btree.NewWithFreeListG(branching, less, btree.NewFreeListG[pair](0))}
}

func forReading(t *Tree) *pairTree {
	if t.work != nil {
		return t.work.(*pairTree)
	}
	return t.frozen.(*pairTree)
}

func forWriting(t *Tree) *pairTree {
	if t.work == nil {
		mine := *t.frozen.(*pairTree) // Clone changes its receiver, which other copies share
		t.work = mine.Clone()
	}
	return t.work.(*pairTree)
}

// Freeze ends a series of changes. After it, the table may be copied.
//
//go:noinline
func (t *Tree) Freeze() {
	if t.work != nil {
		t.frozen, t.work = t.work, nil
	}
}

//go:noinline
func (t *Tree) get(key []byte) (pair, bool) { return forReading(t).Get(pair{key: key}) }

//go:noinline
func (t *Tree) first() (pair, bool) { return forReading(t).Min() }

//go:noinline
func (t *Tree) put(p pair) (replaced bool) {
	if _, replaced = forWriting(t).ReplaceOrInsert(p); !replaced {
		t.length++
	}
	return replaced
}

//go:noinline
func (t *Tree) remove(key []byte) {
	if _, removed := forWriting(t).Delete(pair{key: key}); removed {
		t.length--
	}
}

//go:noinline
func (t *Tree) ascend(from []byte, each func(pair) bool) {
	forReading(t).AscendGreaterOrEqual(pair{key: from}, each)
}

//go:noinline
func (t *Tree) descend(from []byte, each func(pair) bool) {
	forReading(t).DescendLessOrEqual(pair{key: from}, each)
}
