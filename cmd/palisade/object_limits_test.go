package main

import (
	"slices"
	"strconv"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/objects"
)

// TestSlowAllKindsOfObjectsFitTogether fills one state with every kind up to its limit. If that failed, one kind could crowd out another.
func TestSlowAllKindsOfObjectsFitTogether(t *testing.T) {
	state, total := apitest.New(t), 0
	state.Form()
	state.Apply(fsm.FinishUpgrade{Format: fsm.Format})
	for kind := range objects.Kinds() {
		ops := make([]fsm.Op, kind.Limit)
		for i := range ops {
			ops[i] = fsm.PutObject{Kind: kind.Name(), ID: strconv.Itoa(i)}
		}
		for batch := range slices.Chunk(ops, 100) {
			for _, item := range state.Apply(fsm.Batch{Ops: batch}).Items {
				if item.Err != nil {
					t.Fatalf("an object of the kind %q is refused: %v", kind.Name(), item.Err)
				}
			}
		}
		total += len(ops)
	}
	t.Logf("there is room for %d objects", total)
}
