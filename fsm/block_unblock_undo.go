package fsm

import (
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm/internal/table"
)

func (op UndoUnblock) apply(a *applier) Result {
	old, _ := a.Block(op.ID)
	res := op.applyToOne(a)
	if res.Err != nil || old.lastUnblock() == nil {
		return res
	}
	if len(old.lastUnblock().Granted) > 0 {
		for _, other := range slices.Collect(table.Under(&a.over, numberKey(old.Revision))) {
			if other.Override != nil && other.Override.At.Equal(other.LiftedAt) && other.Override.Undo == nil { // the exemption has lifted it
				UndoUnblock{ID: other.ID}.applyToOne(a)
			}
		}
		return res
	}
	for _, other := range slices.Collect(table.Under(&a.overridden, targetKey(old.Target))) {
		if other.Revision == old.Revision && other.lastUnblock() != nil { // the same Unblock has postponed it
			UndoUnblock{ID: other.ID}.applyToOne(a) // if this is refused, it stays postponed
		}
	}
	return res
}

func (op UndoUnblock) applyToOne(a *applier) Result {
	old, known := a.Block(op.ID)
	if !known {
		return Result{Err: &Error{CodeNotFound, "id", "there is no block " + quote(op.ID)}}
	}
	b, refused := a.beforeUnblock(old)
	if refused = first(checkRevision(op.IfRevision, old.Revision), refused); refused != nil {
		return Result{Err: refused}
	}
	if refused := first(a.checkUndo(old, b), a.checkUndoExemptions(old, b)); refused != nil {
		return Result{Err: refused}
	}
	if !a.before(undoRestoresOverride) {
		defer a.updateBlocks(a.undoExemptions(old))
		b = a.withExemptions(b)
	}
	event := EventBlockChanged
	switch b.State {
	case old.State:
	case BlockActive:
		event = EventBlockStarted
	default:
		event = EventBlockAdded
	}
	b.Index = a.index
	return Result{Block: a.changeBlock(old, b, event)}
}

// lastUnblock returns what the last change of the block has replaced, nil if that change was not an Unblock.
func (b *Block) lastUnblock() *undoRecord {
	if o := b.Override; o != nil && o.Undo != nil && o.Undo.Revision == b.Revision && (!b.State.Over() || b.LiftedAt.Equal(o.At)) {
		return o.Undo
	}
	return nil
}

// beforeUnblock returns the block as it was before its last change.
func (a *applier) beforeUnblock(old *Block) (*Block, *Error) {
	b, unblockedAt, pending := a.overriding(old), old.LiftedAt, old.StartedAt.Before(old.StartsAt)
	switch u := old.lastUnblock(); {
	case u != nil:
		pending, b.StartsAt, b.EndsAt, b.StartedAt = u.Pending, u.StartsAt, u.EndsAt, u.StartedAt
		b.Override.GraceUntil, b.Override.Exceptions, unblockedAt = u.GraceUntil, u.Exceptions, old.Override.At
		b.Override.AgreedStart = u.AgreedStart
	case old.State != BlockLifted:
		return nil, &Error{CodeConflict, "id", fmt.Sprintf("the last change of block %s was not an unblock, so there is nothing to undo", b.ID)}
	}
	if a.Time().Sub(unblockedAt) > UndoWindow {
		return nil, &Error{CodeConflict, "id",
			fmt.Sprintf("block %s was unblocked at %s; undo works for %.0f minutes", b.ID, stamp(unblockedAt), UndoWindow.Minutes())}
	}
	b.State, b.LiftedAt, b.LiftedBy, b.UnblockNote = BlockActive, time.Time{}, "", ""
	if pending {
		b.State = BlockPending
	}
	return b, nil
}

// checkUndo refuses to put back a block that must not apply any more.
func (a *applier) checkUndo(old, b *Block) *Error {
	conflict := func(format string, args ...any) *Error {
		return &Error{CodeConflict, "id", fmt.Sprintf(format, args...)}
	}
	if b.endsBy(a.Time()) {
		return conflict("block %s would have ended by now", b.ID)
	}
	if b.State == BlockPending {
		if refused := a.checkUnpaid(b, b.StartsAt); refused != nil {
			return refused
		}
	} else if old.State != BlockActive {
		if refused := a.checkUnpaid(b, a.Time()); refused != nil {
			return refused
		}
	}
	if !old.State.Over() {
		return nil
	}
	if a.reassigned(b) {
		return conflict("block %s was for %s, and another customer has %s now", b.ID, b.Holder, b.Target)
	}
	if a.filterReassigned(old) {
		return conflict("block %s was for an earlier customer of VM %s", b.ID, b.Target.ToVM)
	}
	if b.Target.AllVMs && a.before(noUndoOnAllVMs) {
		return conflict("block %s was on all VMs, and its exceptions have ended with it; add it again", b.ID)
	}
	if l, known := table.Get(&a.lists, []byte(a.guardedList(b))); known && l.Revision > old.Index {
		// Nothing has checked how much it would block.
		return conflict("%s has changed since block %s was lifted; block it again", Target{List: l.Name}, b.ID)
	}
	for other := range a.OpenOn(b.Target) {
		if b.IsFilter() && !SameTerms(other.Terms, b.Terms) {
			continue
		}
		if other.Actor == b.Actor && other.Reason == b.Reason && !other.CreatedAt.Before(old.LiftedAt) && other.Index > old.Index {
			return conflict("%s has blocked %s again already, with %s", quote(b.Actor), b.Target, other.ID)
		}
	}
	if _, known := table.Get(&a.vms, []byte(b.Target.VM)); b.Target.VM != "" && !known {
		return nil // the block waits for a forgotten VM to come back
	}
	_, refused := a.blockTarget(b.Target)
	return first(refused, a.checkAllVMs(b), a.checkSenders(b))
}
