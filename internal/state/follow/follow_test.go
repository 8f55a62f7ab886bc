package follow

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestAnIndexReadsOnlyChangedBlocksAndFollowsARestore(t *testing.T) {
	s := fsmtest.New(t)
	add := func(reason string) string {
		return s.Apply(fsm.AddBlock{Target: fsm.Target{Account: fmt.Sprint("a", s.Index)}, Reason: reason}).Block.ID
	}
	var index Blocks
	expect := func(want ...string) (reads int) {
		t.Helper()
		_, blocks := index.Select(s.View, s.Watch, func(b *fsm.Block) bool {
			reads++
			return b.Reason == fsm.ReasonUnpaid && !b.State.Over()
		})
		if !slices.EqualFunc(blocks, want, func(b *fsm.Block, id string) bool { return b.ID == id }) {
			t.Fatalf("got %v, want %v", blocks, want)
		}
		return reads
	}
	expect()
	first := add(fsm.ReasonUnpaid)
	for range 100 {
		add(fsm.ReasonAttack)
	}
	expect(first)
	var snapshot bytes.Buffer
	if err := s.View().WriteSnapshot(&snapshot); err != nil {
		t.Fatal(err)
	}
	second := add(fsm.ReasonUnpaid)
	if reads := expect(first, second); reads > 3 {
		t.Errorf("%d blocks were read after one change", reads)
	}
	s.Apply(fsm.LiftBlock{ID: first})
	expect(second)
	if err := s.Restore(&snapshot); err != nil {
		t.Fatal(err)
	}
	expect(first)
}

func TestChangedReportsEachRelevantEventOnce(t *testing.T) {
	s := fsmtest.New(t)
	var feed Feed
	for i, c := range []struct {
		op   fsm.Op
		want bool
	}{
		{fsm.AddBlock{Target: fsm.Target{Account: "a"}}, true}, // the first call
		{fsm.DeclareVM{ID: "vm"}, true},
		{nil, false},
		{fsm.AddBlock{Target: fsm.Target{Account: "b"}}, false},
	} {
		if c.op != nil {
			s.Apply(c.op)
		}
		if view, got := feed.Changed(s.View, s.Watch, func(e *fsm.Event) bool { return e.VM != nil }); got != c.want || view != s.View() {
			t.Errorf("step %d: changed is %t at index %d", i, got, view.Index())
		}
	}
}
