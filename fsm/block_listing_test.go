package fsm

import (
	"slices"
	"testing"
)

func TestBlocksBeforeIsBlocksBackwards(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	for range 70 { // more than a node of the tree has
		log.ok(t, onPrefix("192.0.2.0/24"))
	}
	v := s.View()
	all := slices.Collect(v.Blocks(""))
	slices.Reverse(all)
	if got := slices.Collect(v.BlocksBefore("")); !slices.Equal(got, all) {
		t.Errorf("%d blocks, want %d", len(got), len(all))
	}
	for i, b := range all {
		if got := slices.Collect(v.BlocksBefore(b.ID)); !slices.Equal(got, all[i+1:]) {
			t.Errorf("%d blocks before %s, want %d", len(got), b.ID, len(all)-i-1)
		}
	}
	for range v.BlocksBefore("x") {
		t.Fatal("there are blocks before an invalid id")
	}
}
