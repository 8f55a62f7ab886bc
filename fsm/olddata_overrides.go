package fsm

import (
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm/internal/table"
)

// This file replays entries before format 13. Their grace periods and exceptions belong to single blocks, and ops change Block.Override
// directly.

// respectOverrides refuses a new block that would start within a grace period, and gives it the exceptions of a block that it repeats.
func (a *applier) respectOverrides(op AddBlock, b *Block, start time.Time) *Error {
	if o := op.Override; o != nil {
		b.Override = &Override{At: o.At, By: o.By, GraceUntil: o.GraceUntil, Exceptions: o.Exceptions}
		return checkCount("exceptions", len(o.Exceptions), maxBlockExceptions)
	}
	if table.Len(&a.overridden) == 0 || op.Force {
		return nil
	}
	if earlier := a.grace(b); earlier != nil && start.Before(earlier.GraceUntil()) {
		return &Error{CodeNotYet, "reason", fmt.Sprintf("%s has a grace period for the reason %s until %s; see block %s",
			b.Target, b.Reason, stamp(earlier.GraceUntil()), earlier.ID)}
	}
	for earlier := range table.Under(&a.overridden, targetKey(b.Target)) { // the newest one decides
		if b.repeats(earlier) && earlier.State != BlockLifted {
			b.Override = earlier.lastingExceptions(a.Time())
		}
	}
	return nil
}

// grace returns the block with the longest grace period that a new block must respect, nil if there is none.
func (s *state) grace(b *Block) (longest *Block) {
	for earlier := range table.Under(&s.overridden, targetKey(b.Target)) {
		paid := earlier.Reason == ReasonUnpaid && earlier.State.Over() && earlier.lastUnblock() == nil
		if b.repeats(earlier) && !paid && (longest == nil || earlier.GraceUntil().After(longest.GraceUntil())) {
			longest = earlier
		}
	}
	return longest
}

// lastingExceptions returns the exceptions that pass to a block which repeats this one, nil if there are none. An exception with an end
// outlives a block that ends by itself.
func (b *Block) lastingExceptions(now time.Time) *Override {
	o := &Override{At: b.Override.At, By: b.Override.By}
	for _, e := range b.Exceptions() {
		if !b.State.Over() || e.EndsAt.After(now) {
			o.Exceptions = append(o.Exceptions, e)
		}
	}
	if o.Exceptions == nil {
		return nil
	}
	return o
}

// override is Unblock for a while, or for a part of the target, with the old behaviour unblockOverrides.
func (op Unblock) override(a *applier) Result {
	res := op.overrideOne(a)
	if res.Err != nil || len(op.Only) > 0 {
		return res
	}
	// Billing may have scheduled its next step already, which must not start within the grace period.
	until := res.Block.GraceUntil()
	for _, next := range slices.Collect(table.Under(&a.pending, targetKey(res.Block.Target))) {
		if next.repeats(res.Block) && next.StartsAt.Before(until) {
			Unblock{ID: next.ID, Until: until}.overrideOne(a) // a later start is never refused
		}
	}
	return res
}

func (op Unblock) overrideOne(a *applier) Result {
	old, refused := a.openBlock(op.ID, op.IfRevision)
	until, invalid := op.returnTime(a.Time())
	if refused := first(refused, invalid); refused != nil {
		return Result{Err: refused}
	}
	b := a.overriding(old)
	b.Override.Undo, b.UnblockNote = a.undoRecordOf(old), op.Note
	switch {
	case len(op.Only) > 0:
		b.Index, refused = a.index, a.addExceptions(b, op.Only, until)
	case b.endsBy(until):
		b.State, b.LiftedBy, b.LiftedAt, b.Index = BlockLifted, a.actor, a.Time(), a.index
		b.Override.GraceUntil = until
	default:
		refused = a.pause(b, until)
	}
	if refused != nil {
		return Result{Err: refused}
	}
	a.changeBlock(old, b, transition(old, b))
	a.forgetOver()
	return Result{Block: b}
}

// pause makes a block from overriding pending until the end of its grace period.
func (a *applier) pause(b *Block, until time.Time) *Error {
	if refused := a.checkPause(b, until); refused != nil {
		return refused
	}
	if b.State == BlockActive {
		b.State, b.StartedAt, b.Index = BlockPending, b.Since(), a.index
		b.Override.FirstStart = soonest(b.Override.FirstStart, b.StartedAt)
	}
	b.StartsAt, b.Override.GraceUntil = until, until
	return nil
}

// addExceptions adds exceptions to a block from overriding, or gives existing ones a new end.
func (a *applier) addExceptions(b *Block, only []Target, until time.Time) *Error {
	all := slices.Clone(b.Exceptions())
	for _, t := range only {
		if refused := a.checkException(b, t); refused != nil {
			return refused
		}
		all = slices.DeleteFunc(all, func(e BlockException) bool { return e.Target == t })
		all = append(all, BlockException{Target: t, EndsAt: until, Actor: a.actor})
		if len(all) > maxBlockExceptions {
			return &Error{CodeConflict, "only", fmt.Sprintf("block %s can have %d exceptions; end some of them first", b.ID, maxBlockExceptions)}
		}
	}
	b.Override.Exceptions = all
	return nil
}

// endOverride is ResumeBlock with the old behaviour resumeEndsOverrides.
func (op ResumeBlock) endOverride(a *applier) Result {
	if old, known := a.Block(op.ID); known && old.State.Over() && old.GraceUntil().After(a.Time()) && len(op.Only) == 0 {
		if refused := checkRevision(op.IfRevision, old.Revision); refused != nil {
			return Result{Err: refused}
		}
		b := a.overriding(old) // it stays over, but its author may block again
		b.Override.GraceUntil = time.Time{}
		return Result{Block: a.changeBlock(old, b, EventBlockChanged)}
	}
	old, refused := a.openBlock(op.ID, op.IfRevision)
	switch {
	case refused != nil:
		return Result{Err: refused}
	case len(op.Only) > 0:
		return a.removeExceptions(old, "only", func(e BlockException) bool { return slices.Contains(op.Only, e.Target) })
	case old.State != BlockPending || old.GraceUntil().IsZero():
		return Result{Err: &Error{CodeConflict, "id", fmt.Sprintf("block %s is not paused; to end an exception, name it with only", old.ID)}}
	}
	return PatchBlock{ID: op.ID, StartsAt: new(time.Time)}.apply(a)
}
