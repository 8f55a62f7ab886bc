package featurelayout

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/palisade/palisade/enforce/table"
)

func TestChangedChainsAreExactlyThoseThatTheOtherListLacks(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	lacking := func(from, other []table.Chain) (places []int) {
		for i, c := range from {
			if !slices.ContainsFunc(other, func(o table.Chain) bool { return o.Name == c.Name && slices.Equal(o.Rules, c.Rules) }) {
				places = append(places, i)
			}
		}
		return places
	}
	var before []table.Chain
	for step := range 500 {
		after := slices.Clone(before)
		for change := range 1 << random.IntN(7) {
			switch i, kind := random.IntN(len(after)+1), random.IntN(4); {
			case kind == 0 || i == len(after):
				after = slices.Insert(after, i, table.Chain{Name: strconv.Itoa(step*100 + change)})
			case kind == 1:
				after = slices.Delete(after, i, i+1)
			case kind == 2:
				after[i].Rules = []string{strconv.Itoa(step)}
			default:
				after[i], after[0] = after[0], after[i]
			}
		}
		removed, added := changedChains(before, after)
		if !slices.Equal(removed, lacking(before, after)) || !slices.Equal(added, lacking(after, before)) {
			t.Fatalf("step %d: removed %v and added %v, want %v and %v", step, removed, added, lacking(before, after), lacking(after, before))
		}
		before = after
	}
}
