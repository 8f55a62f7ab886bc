package fsm

import (
	"bytes"

	"github.com/google/btree"
)

// tree is the untyped B-tree of a table.
//
// The compiler generates all methods of a generic type again in every package that can reach it through fields or inlined functions, and
// most packages can reach a View. So the fields hide their type, and the methods are not inlined.
type tree struct {
	frozen any // a *pairTree
	work   any // a *pairTree; nil while nothing was changed since freeze
}

type pairTree = btree.BTreeG[pair]

type pair struct {
	key   []byte
	value any
}

// branching is the degree of the trees. A change copies the tree nodes on its path, with up to 31 pairs each.
const branching = 16

//go:noinline
func newTree() tree {
	less := func(a, b pair) bool { return bytes.Compare(a.key, b.key) < 0 }
	// There is no free list, because views may still use the removed tree nodes.
	return tree{frozen: btree.NewWithFreeListG(branching, less, btree.NewFreeListG[pair](0))}
}

func forReading(t *tree) *pairTree {
	if t.work != nil {
		return t.work.(*pairTree)
	}
	return t.frozen.(*pairTree)
}

func forWriting(t *tree) *pairTree {
	if t.work == nil {
		mine := *t.frozen.(*pairTree) // Clone changes its receiver, which other copies share
		t.work = mine.Clone()
	}
	return t.work.(*pairTree)
}

//go:noinline
func (t *tree) freeze() {
	if t.work != nil {
		t.frozen, t.work = t.work, nil
	}
}

//go:noinline
func (t *tree) get(key []byte) (pair, bool) { return forReading(t).Get(pair{key: key}) }

//go:noinline
func (t *tree) first() (pair, bool) { return forReading(t).Min() }

//go:noinline
func (t *tree) put(p pair) (old pair, replaced bool) { return forWriting(t).ReplaceOrInsert(p) }

//go:noinline
func (t *tree) remove(key []byte) (pair, bool) { return forWriting(t).Delete(pair{key: key}) }

//go:noinline
func (t *tree) ascend(from []byte, each func(pair) bool) {
	forReading(t).AscendGreaterOrEqual(pair{key: from}, each)
}

//go:noinline
func (t *tree) descend(from []byte, each func(pair) bool) {
	forReading(t).DescendLessOrEqual(pair{key: from}, each)
}
