package fsm

import (
	"testing"
	"time"
)

// The time of an entry is found in the event of its change, or in the audit if the entry was refused.
func TestAppliedBy(t *testing.T) {
	s := NewStore()
	start := time.Date(2026, 1, 31, 8, 0, 0, 0, time.UTC)
	ops := []Op{
		AddBlock{Target: Target{Account: "acct-42"}},
		LiftBlock{ID: "b9"},                          // refused
		PutAccount{ID: "nobody"},                     // changes nothing
		AddBlock{Target: Target{Account: "acct-43"}}, // the next entry with an event
		PutAccount{ID: "nobody"},
	}
	for i, op := range ops {
		data, err := marshal(Command{Time: start.Add(time.Duration(i) * time.Hour), Actor: "token:a", Key: string(rune('a' + i)), Op: op})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.ApplyBatch([]Entry{{Index: uint64(i + 1), Data: data}}); err != nil {
			t.Fatal(err)
		}
	}
	v := s.View()
	for i, hours := range []int{0, 1, 3, 3} {
		if got, want := v.AppliedBy(uint64(i+1)), start.Add(time.Duration(hours)*time.Hour); !got.Equal(want) {
			t.Errorf("index %d: %s, want %s", i+1, got, want)
		}
	}
	if got := v.AppliedBy(5); !got.IsZero() {
		t.Errorf("nothing was recorded since index 5, but it says %s", got)
	}
	if r, ok := v.Remembered("token:a", "b"); !ok || r.Index != 2 || r.Err == nil {
		t.Errorf("the refusal is remembered as %+v, %v", r, ok)
	}
	if _, ok := v.Remembered("token:b", "b"); ok {
		t.Error("a key of another actor is known")
	}
	n := 0
	for key, r := range v.RememberedUnder("token:a", "") {
		if n++; key != string(rune('a'+n-1)) || r.Index != uint64(n) {
			t.Errorf("result number %d has the key %s and the log index %d", n, key, r.Index)
		}
	}
	if n != len(ops) {
		t.Errorf("%d results", n)
	}
}
