package enforce

import (
	"maps"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/palisade/palisade/internal/testutil/proptest"
)

// TestMapIsAMap changes a Map and a Go map in the same way. A change of one copy must not affect another.
func TestMapIsAMap(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		equal := func(a, b int) bool { return a == b }
		actual, want := Map[int]{}, map[string]int{}
		for range rapid.IntRange(1, 20).Draw(t, "steps") {
			name, v := strconv.Itoa(rapid.IntRange(0, 600).Draw(t, "name")), rapid.IntRange(0, 3).Draw(t, "value")
			before, wanted := actual, maps.Clone(want)
			switch rapid.IntRange(0, 2).Draw(t, "step") {
			case 0:
				actual, want[name] = actual.With(name, v), v
			case 1:
				actual = actual.Without(name)
				delete(want, name)
			default:
				want = rapid.MapOfN(rapid.Map(rapid.IntRange(0, 600), strconv.Itoa), rapid.IntRange(0, 3), 0, 20).Draw(t, "full")
				actual = actual.Replace(want, equal)
			}
			if got := maps.Collect(actual.All()); !maps.Equal(got, want) {
				t.Fatalf("is %v, want %v", got, want)
			}
			if got := maps.Collect(before.All()); !maps.Equal(got, wanted) {
				t.Fatalf("the one before is now %v, was %v", got, wanted)
			}
			if got, ok := actual.Lookup(name); ok != (want[name] == got && slices.Contains(slices.Collect(maps.Keys(want)), name)) {
				t.Fatalf("lookup of %s: %v, %v", name, got, ok)
			}
			differ := map[string]bool{}
			for n := range Changed(before, actual, equal) {
				differ[n] = true
			}
			for _, n := range slices.Concat(slices.Collect(maps.Keys(want)), slices.Collect(maps.Keys(wanted))) {
				a, existed := wanted[n]
				b, now := want[n]
				if differ[n] != (existed != now || a != b) {
					t.Fatalf("Changed reports a difference for %s: %v; the maps are %v and %v", n, differ[n], wanted, want)
				}
			}
		}
	})
}
