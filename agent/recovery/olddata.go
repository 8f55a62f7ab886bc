package recovery

import (
	"slices"

	"github.com/palisade/palisade/fsm"
)

// Losses compares two states in the formats in which they were stored. Raising them first would give the same grace period another id in
// each, because the id of an exemption comes from the log index of the raise.

// becameExemption reports whether an object is missing in one of the states only because that state has turned it into an exemption.
func (c *comparison) becameExemption(kind, id string) bool {
	if kind != fsm.ObjectException {
		return false
	}
	_, isObject := c.from.Object(kind, id)
	if !isObject {
		return c.from.HasExemptions()
	}
	return isExemption(c.to, id)
}

func isExemption(v *fsm.View, id string) bool {
	_, isObject := v.Object(fsm.ObjectException, id)
	_, known := v.Exemption(id)
	return known && !isObject
}

// onExemption turns an op that carries over the object of an exception into one for the raised state, which has exemptions instead. Other
// ops are returned as they are.
func onExemption(raised *fsm.View, op fsm.Op) fsm.Op {
	switch op := op.(type) {
	case fsm.DeleteObject:
		if op.Kind == fsm.ObjectException && isExemption(raised, op.ID) {
			return fsm.EndExemption{ID: op.ID}
		}
	case fsm.PutObject:
		if op.Kind != fsm.ObjectException {
			break
		}
		scratch := fsm.NewStore()
		_, _ = try(scratch, op) // after a failure, there is no exemption
		if e, valid := scratch.View().Exemption(op.ID); valid {
			restore := fsm.RestoreExemption{Exemption: *e}
			restore.Exemption.WhileBlocked = true // an exception ended with its block
			return restore
		}
	}
	return op
}

// isInOldBlock reports whether a backup from before exemptions has this one, as the grace period or an exception of a block.
func (c *comparison) isInOldBlock(e *fsm.Exemption) bool {
	b, known := c.to.Block(e.Block)
	if !known || c.to.HasExemptions() {
		return false
	}
	if b.Target == e.Subject {
		return b.GraceUntil().Equal(e.EndsAt)
	}
	return slices.ContainsFunc(b.Exceptions(), func(x fsm.BlockException) bool { return x.Target == e.Subject && x.EndsAt.Equal(e.EndsAt) })
}

// recordsKindOfChange reports whether a state says how a VM got its owner. Before format 16, each change looks like a sale by staff.
func recordsKindOfChange(v *fsm.View) bool {
	return v.Format() >= fsm.FormatOf(fsm.DeclareVM{ByBilling: true})
}

// enableFormerOwners returns an op without an effect of its own, if the backup's format would let any change of a VM's owner end its
// filters, and the old state's format does not. Like every op of a newer format, it raises that of the restored state.
func (c *comparison) enableFormerOwners(vm *fsm.VM) []fsm.Op {
	op := fsm.RestoreFormerOwners{ID: vm.ID}
	if vm.HandedOver == 0 || c.to.Format() >= fsm.FormatOf(op) {
		return nil
	}
	return []fsm.Op{op}
}
