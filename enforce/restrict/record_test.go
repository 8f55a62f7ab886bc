package restrict

import (
	"encoding/json"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestARecordThatIsEncodedInPartsEqualsItsJSON(t *testing.T) {
	state, r := fsmtest.New(t), New(Definition[int]{})
	guests := map[string]Guest{"a": {Here: true}}
	for i, c := range []struct {
		change func(*record[int])
		same   bool
	}{
		{change: func(*record[int]) {}},
		{change: func(n *record[int]) { n.Measures, n.Guests, n.guestsText = []Measure[int]{{VM: "a"}}, guests, nil }},
		{change: func(*record[int]) {}, same: true},
		{change: func(n *record[int]) { n.guestsText = nil }, same: true},
		{change: func(n *record[int]) { n.Measures = []Measure[int]{{VM: "a", Terms: 1}} }},
		{change: func(n *record[int]) { n.Members, n.Shared = []*Member{{VM: "a"}, {VM: "b"}}, Shared{"list": {1}} }},
		{change: func(n *record[int]) { n.Shared = Shared{"list": {1}} }, same: true},
		{change: func(n *record[int]) { n.Shared = Shared{"list": {2}} }},
		{change: func(n *record[int]) { n.Measures, n.Interfaces, n.guestsText = nil, []int{1}, nil }},
		{change: func(n *record[int]) { n.Guests, n.Interfaces, n.guestsText = nil, nil, nil }},
	} {
		state.Apply(fsm.DeclareVM{ID: "a"})
		next := r.record
		c.change(&next)
		if err := r.replaceRecord(next, state.View()); err != nil {
			t.Fatal(err)
		}
		if want, err := json.Marshal(r.record); err != nil || string(r.record.text) != string(want) {
			t.Errorf("step %d: the text is %s, want %s (%v)", i, r.record.text, want, err)
		}
		if saved := r.saver.unsaved.Swap(nil) != nil; saved == c.same || saved != (r.record.Index == state.Index) {
			t.Errorf("step %d: saved is %t, at index %d", i, saved, r.record.Index)
		}
	}
}
