package blocks

import (
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// withBoth returns a state that has the block a for good, and b for an hour.
func withBoth(t *testing.T, a, b fsmtest.Form) (*fsm.View, *fsm.Block) {
	s := fsmtest.NewForForms(t)
	s.Apply(a.Add)
	b.Add.Duration = time.Hour
	added := s.Apply(b.Add).Block
	return s.View(), added
}

func TestWhichFormsOutlastWhich(t *testing.T) {
	ctx := api.WithCaller(t.Context(), &api.Caller{Scope: fsm.ScopeAdmin})
	fsmtest.Golden(t, "outlasts", fsmtest.PairTable(t, func(a, b fsmtest.Form) bool {
		view, block := withBoth(t, a, b)
		return len(outlasting(ctx, view, block)) > 0
	}))
}

func TestWhichFormsDuplicateWhich(t *testing.T) {
	fsmtest.Golden(t, "duplicates", fsmtest.PairTable(t, func(a, b fsmtest.Form) bool {
		return len(duplicatesOf(withBoth(t, a, b))) > 0
	}))
}
