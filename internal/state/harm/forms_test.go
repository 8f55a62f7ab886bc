package harm_test

import (
	"encoding/json"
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

func TestARecordWithoutTermsKeepsItsMeaning(t *testing.T) {
	var stored harm.Harm
	if err := json.Unmarshal([]byte(`{"target": {"VM": "web"}, "missing": {"reason": "abuse", "kind": "ports"}}`), &stored); err != nil {
		t.Fatal(err)
	}
	for _, f := range fsmtest.Forms(t) {
		s := fsmtest.NewForForms(t)
		s.Apply(f.Add)
		if want := f.Block.CutsOff() || f.Block.ClosesPorts(); f.Target == "vm" && stored.Gone(s.View(), time.Now()) != want {
			t.Errorf("with %v, want gone to be %t", f, want)
		}
	}
}
