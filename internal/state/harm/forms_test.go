package harm_test

import (
	"testing"
	"time"

	"github.com/palisade/palisade/internal/state/harm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestWhichFormsReplaceWhichLostBlock(t *testing.T) {
	fsmtest.Golden(t, "replaces", fsmtest.PairTable(t, func(present, lost fsmtest.Form) bool {
		s := fsmtest.NewForForms(t)
		h := harm.MissingBlock(s.View(), lost.Block, time.Now(), "which was lost")
		s.Apply(present.Add)
		return h.Gone(s.View(), time.Now())
	}))
}
