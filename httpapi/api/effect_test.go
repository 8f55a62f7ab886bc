package api

import (
	"testing"

	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestTheEffectOfEveryForm(t *testing.T) {
	fsmtest.Golden(t, "effects", fsmtest.TextTable(t, func(f fsmtest.Form) string {
		_, text := EffectOf(f.Block)
		return text
	}))
}
