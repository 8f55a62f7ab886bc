package archive

import (
	"fmt"
	"slices"
	"testing"
)

func TestTheLatestBranchOfDraftsCounts(t *testing.T) {
	name := func(number uint64, previous string, closedAt int) string {
		return fmt.Sprintf("%s%s%013d_hash.json", idOf(number), linkTo(previous), closedAt)
	}
	abandoned, first := name(1, "", 10), name(1, "", 20)
	second := name(5, first, 20)
	third := name(7, second, 5) // the clock was set back
	names := []string{abandoned, first, second, third, name(6, abandoned, 10), name(9, "unknown", 30), "stray"}
	slices.Sort(names)
	for head, want := range map[string][]string{"": {first, second, third}, second: {third}, third: nil} {
		if got := chainAfter(head, names); !slices.Equal(got, want) {
			t.Errorf("after %q come %q, want %q", head, got, want)
		}
	}
}
