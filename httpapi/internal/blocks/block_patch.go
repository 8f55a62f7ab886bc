package blocks

import (
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// patchOp converts a merge patch to an op.
func patchOp(c *api.Caller, id string, revision uint64, b *wire.BlockPatch) (fsm.PatchBlock, *wire.Problem) {
	op := fsm.PatchBlock{ID: id, IfRevision: revision, Confirm: b.Confirm}
	if b.StartsAt.Set {
		op.StartsAt = &b.StartsAt.Value
	}
	if b.EndsAt.Set {
		op.EndsAt = &b.EndsAt.Value
	}
	if b.Note.Set {
		op.Note = &b.Note.Value
	}
	if b.PublicNote.Set {
		op.PublicNote = &b.PublicNote.Value
	}
	if p := api.CheckTime("body.starts_at", b.StartsAt.Value); p != nil {
		return op, p
	}
	if p := api.CheckTime("body.ends_at", b.EndsAt.Value); p != nil {
		return op, p
	}
	if p := api.EditFilter(c, b, &op); p != nil {
		return op, p
	}
	if op.StartsAt == nil && op.EndsAt == nil && op.Note == nil && op.PublicNote == nil && !op.Confirm && !op.EditsFilter() {
		return op, api.RefuseField("body", nil, "nothing to change: give starts_at, ends_at, note, public_note or confirm; "+
			"or for a filter from, except_from or ports")
	}
	return op, nil
}

// patchFields returns the places of the fields in a patch, for refusals.
func patchFields(id string, b *wire.BlockPatch) api.Fields {
	return api.Fields{
		"id":          api.At("path.id", id),
		"starts_at":   api.At("body.starts_at", b.StartsAt.Value),
		"ends_at":     api.At("body.ends_at", b.EndsAt.Value),
		"note":        api.At("body.note", nil),
		"public_note": api.At("body.public_note", nil),
		"from":        api.At("body.from", nil),
		"except_from": api.At("body.except_from", nil),
		"ports":       api.At("body.ports", nil),
	}
}
