package nftset

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// ID identifies a set in one table, whatever its generation.
type ID struct {
	Family nfnetlink.Family
	Base   Base
}

// Live is the generation of a set that the rules look into. A set that outgrows its size is replaced by the next generation.
type Live struct {
	Name       string
	Generation int
	Size       uint32 // most elements that fit
	Count      int
	Changed    time.Time // when count last changed
}

// Sorted returns sets in the order of their rules: by class, then kind, exact addresses before prefixes.
func Sorted(ids iter.Seq[ID]) []ID {
	return slices.SortedFunc(ids, func(a, b ID) int {
		return cmp.Or(cmp.Compare(b.Family, a.Family), // bridge first
			cmp.Compare(a.Base.Class, b.Base.Class), cmp.Compare(a.Base.Slot, b.Base.Slot),
			cmp.Compare(a.Base.Kind, b.Base.Kind), cmp.Compare(b.Base.Bits, a.Base.Bits))
	})
}

// Fit doubles size until n elements fit.
func Fit(size uint32, n int) uint32 {
	for uint64(size) < uint64(n) && size <= math.MaxUint32/2 {
		size *= 2
	}
	return size
}

// FirstSize is the largest size of a new set. The kernel clears the memory of a set before it creates the set. After another program has
// flushed all rules, nothing is dropped until the set is there. In a virtual machine that takes 6 ms with this size, and 40 to 100 ms with
// the default ExactSize.
const FirstSize = 24_576

// Grouped holds elements by set.
type Grouped map[ID][]nfnetlink.Element

// Put adds one element to its set in each table.
func (g Grouped) Put(families ruleset.Families, b Base, e nfnetlink.Element) {
	for _, f := range families {
		if b.In(f) {
			id := ID{f, b}
			g[id] = append(g[id], e)
		}
	}
}
