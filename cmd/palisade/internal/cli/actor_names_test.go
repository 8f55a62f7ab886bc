package cli

import (
	"slices"
	"testing"
)

func TestOnlyColumnsOfActorsSayRoot(t *testing.T) {
	row := []string{"unix:0", "unix:0", "unix:0", "token:root"}
	nameActorsIn([]string{"ACTOR", "NOTE", "LIFTED BY", "BY", "PROBLEM"}, [][]string{row})
	if want := []string{"root", "unix:0", "root", "token:root"}; !slices.Equal(row, want) {
		t.Errorf("%q, want %q", row, want)
	}
}
