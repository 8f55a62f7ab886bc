package successor

import (
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestACopyOfABlockHasAllFields(t *testing.T) {
	state := fsmtest.New(t)
	state.Apply(fsm.PutNode{Node: fsm.Node{ID: "n1", Format: fsm.Format}})
	copyOf := func(b *fsm.Block) fsm.AddBlock { return copied(state.View(), b, "2", time.Now()) }
	fsmtest.CheckBlockCopy(t, copyOf, "Holder", "NewOnly") // only blocks on prefixes or lists have these
}
