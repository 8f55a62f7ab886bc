package apitest

import (
	"slices"

	"github.com/palisade/palisade/fsm"
)

// screen calls Screen as a leader does: with a single op, or with each op of a batch.
func (f *Fleet) screen(op fsm.Op) (instead fsm.Op, refused *fsm.Error, err error) {
	batch, isBatch := op.(fsm.Batch)
	if !isBatch {
		return f.Screen(op)
	}
	batch.Ops = slices.Clone(batch.Ops)
	for i, item := range batch.Ops {
		if instead, refused, err = f.Screen(item); refused != nil || err != nil {
			return nil, refused, err
		}
		if instead != nil {
			batch.Ops[i] = instead
		}
	}
	return batch, nil, nil
}
