package httpapi

import (
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// BlockOp converts a request into the op that adds the block. It refuses force, and invalid values; the problem names the field of the
// body.
func BlockOp(b *wire.BlockRequest) (fsm.AddBlock, *wire.Problem) {
	if b.Force {
		return fsm.AddBlock{}, RefuseField("body.force", true, "is not possible here")
	}
	op, p := addOp(nil, b)
	if p != nil {
		return op, p
	}
	if refused := op.CheckTreatment(); refused != nil {
		return op, Refusal(refused, addFields(b))
	}
	return op, nil
}

// Fields maps the fields that the state machine names in a refusal to their places in the request: {"name": {Location: "path.name"}}.
type Fields = sent
