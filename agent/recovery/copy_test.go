package recovery

import (
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestACopyOfABlockHasAllFields(t *testing.T) {
	state := fsmtest.New(t)
	state.Apply(fsm.PutNode{Node: fsm.Node{ID: "n1", Format: fsm.Format}})
	c := comparison{from: state.View(), to: state.View()}
	fsmtest.CheckBlockCopy(t, func(b *fsm.Block) fsm.AddBlock {
		op, _ := c.carryOver(b)[0].(fsm.AddBlock)
		return op
	})
}
