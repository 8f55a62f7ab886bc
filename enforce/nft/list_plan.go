package nft

import (
	"iter"
	"maps"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/listlayout"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
)

// listDelta has the changes of one set.
type listDelta struct {
	adds, removes int
	add, remove   []nfnetlink.Key
	anew          bool // the set is loaded as a new generation; add and remove are empty
}

// deltas returns the changes of each set.
func (k *Lists) deltas(c ListChange) map[listlayout.Base]*listDelta {
	deltas := make(map[listlayout.Base]*listDelta)
	of := func(b listlayout.Base) *listDelta {
		if deltas[b] == nil {
			deltas[b] = &listDelta{}
		}
		return deltas[b]
	}
	if k.have == c.Lists && len(k.stale) == 0 {
		return deltas
	}
	for e, added := range enforce.ListChanges(k.have, c.Lists) {
		b, key := listlayout.KeyOf(e)
		d := of(b)
		if added {
			d.adds++
		} else {
			d.removes++
		}
		switch {
		case k.anew(b, d):
			d.anew, d.add, d.remove = true, nil, nil
		case added:
			d.add = append(d.add, key)
		default:
			d.remove = append(d.remove, key)
		}
	}
	if c.Remove && len(k.stale) > 0 {
		n := counts(c.Lists)
		for b := range k.stale {
			// The content of these sets is not known, so they are loaded anew.
			d := of(b)
			*d = listDelta{anew: true, adds: n[b]}
			if s := k.live[b]; s != nil {
				d.removes = s.Count
			}
		}
	}
	return deltas
}

// smallSet is the number of elements up to which a set is changed in place and deleted at once.
const smallSet = 4000

// anew reports whether loading a new generation of the set is better than changing the set.
func (k *Lists) anew(b listlayout.Base, d *listDelta) bool {
	if d.anew {
		return true
	}
	s := k.live[b]
	if s == nil {
		return d.adds > smallSet
	}
	return s.Count+d.adds > int(s.Size) || d.adds+d.removes > smallSet && d.adds+d.removes > s.Count/2
}

// listPlan is the result of planLists.
type listPlan struct {
	after   map[listlayout.Base]*nftset.Live
	stale   map[listlayout.Base]bool
	create  []listlayout.Base
	several bool // it takes more than one transaction
}

func (k *Lists) planLists(deltas map[listlayout.Base]*listDelta, c ListChange) listPlan {
	p := listPlan{after: maps.Clone(k.live), stale: make(map[listlayout.Base]bool)}
	if !c.Remove {
		maps.Copy(p.stale, k.stale)
	}
	elements := 0
	for b, d := range deltas {
		old := k.live[b]
		n := d.adds - d.removes
		if old != nil {
			n += old.Count
		}
		if !c.Remove && d.removes > 0 {
			p.stale[b] = true
			n += d.removes // the elements to remove stay for now
		}
		if n <= 0 {
			delete(p.after, b)
			continue
		}
		if old != nil && !d.anew {
			p.after[b] = &nftset.Live{Name: old.Name, Generation: old.Generation, Size: old.Size, Count: n}
			elements += d.adds + d.removes
			continue
		}
		if old != nil && !c.Remove {
			// The old generation stays in force until elements may be removed.
			k.legacy = append(k.legacy, listlayout.Set{Base: b, Name: old.Name})
		}
		p.after[b] = k.newSet(b, n)
		p.create = append(p.create, b)
		p.several = p.several || d.anew
		elements += n + 2*creationCost(p.after[b])
	}
	p.several = p.several || elements >= k.opts.ChunkElements
	return p
}

// counts returns how many elements of the lists each set has.
func counts(l *enforce.Lists) map[listlayout.Base]int {
	n := make(map[listlayout.Base]int)
	for e := range eachOnce(l) {
		b, _ := listlayout.KeyOf(e)
		n[b]++
	}
	return n
}

// eachOnce iterates over the elements of the lists, each once even if several lists have it.
func eachOnce(l *enforce.Lists) iter.Seq[enforce.ListElement] {
	return func(yield func(enforce.ListElement) bool) {
		for e := range enforce.ListChanges(&enforce.Lists{}, l) {
			if !yield(e) {
				return
			}
		}
	}
}
