package blocks

import (
	"net/netip"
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

func TestABlockOnAWiderTargetOutlastsANarrowerOne(t *testing.T) {
	ctx := api.WithCaller(t.Context(), &api.Caller{Scope: fsm.ScopeAdmin})
	network := func(text string) fsm.Target { return fsm.Target{Prefix: netip.MustParsePrefix(text)} }
	filter := fsm.Terms{From: &fsm.Senders{List: fsmtest.FormList}}
	for _, c := range []struct {
		lasting, brief fsm.Target
		terms          fsm.Terms
		want           int
	}{
		{network("198.18.0.0/20"), network("198.18.1.0/24"), fsm.Terms{}, 1},
		{network("198.18.1.0/24"), network("198.18.0.0/20"), fsm.Terms{}, 0},
		{fsm.Target{ToAccount: fsmtest.FormAccount}, fsm.Target{ToVM: fsmtest.FormVM}, filter, 1},
		{fsm.Target{ToVM: fsmtest.FormVM}, fsm.Target{ToAccount: fsmtest.FormAccount}, filter, 0},
	} {
		view, block := withBoth(t, fsmtest.Form{Add: fsm.AddBlock{Target: c.lasting, Terms: c.terms, Force: true}},
			fsmtest.Form{Add: fsm.AddBlock{Target: c.brief, Terms: c.terms, Force: true}})
		if got := outlasting(ctx, view, block); len(got) != c.want {
			t.Errorf("%s beside %s: outlasted by %v", c.brief, c.lasting, got)
		}
	}
}
