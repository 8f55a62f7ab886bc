package objects

import (
	"iter"
	"slices"
	"strings"
	"sync"

	"github.com/google/btree"

	"github.com/palisade/palisade/fsm"
)

// Index finds the objects of a kind by keys other than their ids. Its answers always match the view that is passed. The first reader builds
// it, and later ones apply only the changes since, so an index that nobody reads costs nothing. It is safe for concurrent use.
type Index struct {
	kind string
	keys func(*fsm.Object) []string

	mu     sync.Mutex
	recent []*indexVersion // the newest last
}

// keptVersions is how many versions of an index are kept for readers whose view is not the newest.
const keptVersions = 8

// indexVersion is an index after one change. It is immutable once it is built. Versions share most nodes of their trees.
type indexVersion struct {
	change      *fsm.ObjectChange
	byKey, byID pairSet
}

// pairSet hides the generic B-tree, whose methods would otherwise be compiled again in each package that uses a kind.
type pairSet struct{ tree any }

func treeOf(s pairSet) *btree.BTreeG[pair] { return s.tree.(*btree.BTreeG[pair]) }

// pair is a key and an id in indexVersion.byKey, and the reverse in byID.
type pair struct{ first, second string }

// Within returns a new index of only the objects whose ids have a prefix. It never decodes the others.
func (x *Index) Within(prefix string) *Index {
	return &Index{kind: x.kind, keys: func(o *fsm.Object) []string {
		if !strings.HasPrefix(o.ID, prefix) {
			return nil
		}
		return x.keys(o)
	}}
}

// Objects iterates over the objects with a key, by id. Kind.Each adds their values.
func (x *Index) Objects(view *fsm.View, key string) iter.Seq[*fsm.Object] {
	return func(yield func(*fsm.Object) bool) {
		for id := range x.IDs(view, key) {
			if o, _ := view.Object(x.kind, id); !yield(o) {
				return
			}
		}
	}
}

// IDs iterates over the ids of the objects with a key, in order.
func (x *Index) IDs(view *fsm.View, key string) iter.Seq[string] {
	return pairedWith(x.at(view).byKey, key)
}

// at returns the version of the index for a view.
func (x *Index) at(view *fsm.View) *indexVersion {
	x.mu.Lock()
	defer x.mu.Unlock()
	last := view.LastObjectChange(x.kind)
	if version := x.after(last); version != nil {
		return version
	}
	var base *indexVersion
	var changed []string
	for c := last; base == nil && c != nil && c.Previous() != nil; c = c.Previous() {
		changed, base = append(changed, c.ID()), x.after(c.Previous())
	}
	version := &indexVersion{change: last}
	if base != nil {
		version.byKey, version.byID = pairSet{treeOf(base.byKey).Clone()}, pairSet{treeOf(base.byID).Clone()}
	} else {
		version.byKey, version.byID, changed = newPairSet(), newPairSet(), nil
		for o := range view.Objects(x.kind) {
			changed = append(changed, o.ID)
		}
	}
	for _, id := range changed {
		var keys []string
		if o, exists := view.Object(x.kind, id); exists {
			keys = x.keys(o)
		}
		version.set(id, keys)
	}
	if x.recent = append(x.recent, version); len(x.recent) > keptVersions {
		x.recent = slices.Delete(x.recent, 0, 1)
	}
	return version
}

func (x *Index) after(c *fsm.ObjectChange) *indexVersion {
	for _, version := range x.recent {
		if version.change == c {
			return version
		}
	}
	return nil
}

func (v *indexVersion) set(id string, keys []string) {
	old := slices.Collect(pairedWith(v.byID, id))
	if slices.Equal(old, slices.Sorted(slices.Values(keys))) {
		return
	}
	for _, key := range old {
		treeOf(v.byKey).Delete(pair{key, id})
		treeOf(v.byID).Delete(pair{id, key})
	}
	for _, key := range keys {
		treeOf(v.byKey).ReplaceOrInsert(pair{key, id})
		treeOf(v.byID).ReplaceOrInsert(pair{id, key})
	}
}

func newPairSet() pairSet {
	const degree = 16
	return pairSet{btree.NewG(degree, func(a, b pair) bool { return a.first < b.first || a.first == b.first && a.second < b.second })}
}

//go:noinline
func pairedWith(set pairSet, first string) iter.Seq[string] {
	return func(yield func(string) bool) {
		treeOf(set).AscendGreaterOrEqual(pair{first: first}, func(p pair) bool { return p.first == first && yield(p.second) })
	}
}
