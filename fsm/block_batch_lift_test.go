package fsm

import (
	"reflect"
	"strings"
	"testing"
)

// TestABatchKeepsWhatItsLiftsLifted: a batch that is sent again gets its first result, with every block that was lifted, also from a node
// that was restored from a snapshot.
func TestABatchKeepsWhatItsLiftsLifted(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	for range 3 {
		log.ok(t, AddBlock{Target: Target{Account: "a"}, Reason: "unpaid"})
	}
	log.key = "k"
	op := Batch{Ops: []Op{LiftReason{Target: Target{Account: "a"}, Reason: "unpaid"}, LiftBlock{ID: "b9"}}}
	first := log.ok(t, op)
	if len(first.Items) != 2 || len(first.Items[0].Items) != 3 {
		t.Fatalf("lifted %+v", first.Items)
	}
	replica := NewStore()
	if err := replica.Restore(strings.NewReader(string(snapshot(t, s.View())))); err != nil {
		t.Fatal(err)
	}
	log.stores, log.key = []*Store{replica}, "k"
	repeated := log.ok(t, op)
	if !repeated.Replayed || !reflect.DeepEqual(first.Items, repeated.Items) {
		t.Errorf("after a restore the retry gave %+v, the first time it was %+v", repeated.Items, first.Items)
	}
}
