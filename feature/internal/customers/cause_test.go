package customers

import (
	"testing"

	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestCoversAndOverlapsOfEveryForm(t *testing.T) {
	fsmtest.Golden(t, "covers", fsmtest.PairTable(t, func(a, b fsmtest.Form) bool { return Covers(a.Block, b.Block) }))
	fsmtest.Golden(t, "overlaps", fsmtest.PairTable(t, func(a, b fsmtest.Form) bool { return Overlap(a.Block, b.Block) }))
}
