package recovery

import (
	"testing"

	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestWhichFormsStandInForWhich(t *testing.T) {
	fsmtest.Golden(t, "stands_in", fsmtest.PairTable(t, func(restored, current fsmtest.Form) bool {
		s := fsmtest.NewForForms(t)
		s.Apply(restored.Add)
		return len(standIns(s.View(), current.Block)) > 0
	}))
}
