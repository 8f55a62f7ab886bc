package featurelayout

import (
	"fmt"
	"maps"
	"slices"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// IsGradual reports whether the sets of a name are gradual; see table.Set.
func (d *Declaration) IsGradual(set string) bool {
	return slices.ContainsFunc(d.gradual, func(at ruleset.NameIn) bool { return at.Name == set })
}

// HasGradualSetsOf reports whether d has the same gradual sets as another declaration, whatever their elements are.
func (d *Declaration) HasGradualSetsOf(other *Declaration) bool {
	return slices.Equal(d.gradual, other.gradual)
}

// Step returns what the next transaction makes of the tables that the kernel has: d, except that only about limit elements of gradual sets
// change. anew is as for WriteDifference. done reports whether the result is known to be all of d.
func (d *Declaration) Step(have *Declaration, anew bool, limit int) (next *Declaration, done bool) {
	if len(d.gradual) == 0 {
		return d, true
	}
	if startsEmpty(have, d, anew) {
		have = &Declaration{}
	}
	next = new(*d)
	next.Elements = maps.Clone(d.Elements)
	for _, at := range d.gradual {
		next.Elements[at] = have.Elements[at]
	}
	for _, remove := range []bool{false, true} {
		for _, at := range d.gradual {
			elements, changed := next.Elements[at].Toward(d.Elements[at], limit, remove)
			next.Elements[at], limit = elements, limit-changed
		}
	}
	return next, limit > 0
}

// GradualProblem compares the gradual sets with the elements that dump passes on, and returns the first difference, "" if there is none.
func (d *Declaration) GradualProblem(dump func(set ruleset.NameIn, each func(nfnetlink.Element)) error) (problem string, err error) {
	for _, at := range d.gradual {
		wanted, keyLen := d.Elements[at], d.Tables[at.Family].Sets[at.Name].KeyLen
		found, other := make(map[nfnetlink.Key]struct{}, wanted.Len()), false
		err := dump(at, func(e nfnetlink.Element) {
			text, _ := d.types[at].Element(e.Key[:keyLen]) // after an error it is "", which no set has
			_, declared := wanted.Lookup(text)
			found[e.Key], other = struct{}{}, other || !declared
		})
		if err != nil {
			return "", err
		}
		if other || len(found) != wanted.Len() {
			return fmt.Sprintf("set %s %s has other elements", at.Family, at.Name), nil
		}
	}
	return "", nil
}

// Unfinished returns the names of the gradual sets whose elements differ from those of a Step.
func (d *Declaration) Unfinished(step *Declaration) (sets []string) {
	for _, at := range d.gradual {
		for range enforce.Changed(step.Elements[at], d.Elements[at], func(struct{}, struct{}) bool { return true }) {
			sets = append(sets, at.Name)
			break
		}
	}
	slices.Sort(sets)
	return slices.Compact(sets)
}
