package httpapi

import (
	"errors"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/internal/blocks"
	"github.com/palisade/palisade/httpapi/wire"
)

// stateless is a node that has joined and has no state yet.
type stateless struct{ *apitest.Fleet }

func (stateless) View() *fsm.View { return fsm.NewStore().View() }

// TestANodeWithoutAStateListsNothing: an empty list of blocks would say that nothing is blocked.
func TestANodeWithoutAStateListsNothing(t *testing.T) {
	s := newServer(t, newFleet(t))
	s.shared.Opts.Backend = stateless{newFleet(t)}
	resource := blocks.New(s.shared, nil)
	_, list := resource.ListBlocks(t.Context(), &blocks.ListBlocksInput{PageInput: api.PageInput{Limit: 10}})
	_, vm := resource.Explain(t.Context(), &blocks.ExplainInput{VM: "guest"})
	for _, err := range []error{list, vm} {
		if p := (*wire.Problem)(nil); !errors.As(err, &p) || p.Code != wire.CodeNotReady {
			t.Errorf("got %v", err)
		}
	}
}
