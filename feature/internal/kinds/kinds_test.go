package kinds

import (
	"testing"

	"github.com/palisade/palisade/internal/state/incident"
)

func TestEachKindHasAGeneration(t *testing.T) {
	for _, k := range incident.Kinds() {
		if !Known(Present(), k.ID) {
			t.Errorf("%s is missing in generations: append a line, so that settings of earlier releases do not apply to it", k.ID)
		}
	}
}
