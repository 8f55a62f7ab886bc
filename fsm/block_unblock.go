package fsm

import (
	"fmt"
	"time"
)

// UndoWindow is how long after an unblock UndoUnblock is accepted. The customer may pay meanwhile, and billing would find nothing to lift.
const UndoWindow = 15 * time.Minute

// Override is what exemptions and unblocks have changed about a block without taking it from its author. It is immutable, like its Block.
type Override struct {
	At time.Time `pb:"1" audit:"at"`        // of the last change
	By string    `pb:"2,intern" audit:"by"` // who made it
	// GraceUntil is the end of a grace period. Until then the block is pending, and no program can block the target again in its place.
	GraceUntil time.Time        `pb:"3" audit:"grace_until"`
	Exceptions []BlockException `pb:"4" audit:"exceptions"`
	Undo       *undoRecord      `pb:"5"` // set while the last change of the block is an Unblock
	// FirstStart is when the block began before its first pause. Its StartedAt changes each time that it returns.
	FirstStart time.Time `pb:"6" audit:"first_start"`
	// AgreedStart is when a pending block would start without its grace period; zero for at once.
	AgreedStart time.Time `pb:"90,since=13" audit:"agreed_start"`
}

// undoRecord has the values that an Unblock has replaced.
type undoRecord struct {
	Pending     bool             `pb:"1"`
	StartsAt    time.Time        `pb:"2"`
	EndsAt      time.Time        `pb:"3"`
	StartedAt   time.Time        `pb:"5"`
	GraceUntil  time.Time        `pb:"6"`
	Exceptions  []BlockException `pb:"7"`
	Revision    uint64           `pb:"4"` // that the Unblock gave the block
	AgreedStart time.Time        `pb:"90,since=13"`
	Granted     []string         `pb:"91,since=13"` // ids of exemptions
	Replaced    []Exemption      `pb:"92,since=13"`
}

// Unblock lifts a block now, at a time, or for a while, for its whole target or for a part. The block keeps its id and its author.
type Unblock struct {
	ID         string    `pb:"1"`
	IfRevision uint64    `pb:"2" audit:"if_revision"`
	At         time.Time `pb:"3" audit:"at"` // when the block ends; zero: now. It goes with none of the fields below
	// Until or Duration says when the block returns. If it would have ended by then, it is lifted, and the grace period still holds.
	Until    time.Time     `pb:"4" audit:"until"`
	Duration time.Duration `pb:"5" audit:"duration"`
	// Only has the VMs of an account, or the prefixes of a list or a wider prefix, that get an exception. The rest stays blocked.
	Only []Target `pb:"6" audit:"only"`
	Note string   `pb:"90,since=13" audit:"note"`
}

// UndoUnblock takes back the last change of a block, which must be an Unblock or a lift within the UndoWindow.
type UndoUnblock struct {
	ID         string `pb:"1"`
	IfRevision uint64 `pb:"2"`
}

// ResumeBlock ends the grace period of a block early, or with Only some of its exceptions.
type ResumeBlock struct {
	ID         string   `pb:"1"`
	IfRevision uint64   `pb:"2" audit:"if_revision"`
	Only       []Target `pb:"3" audit:"only"`
}

// overriding returns a copy of a block whose Override can be changed.
func (a *applier) overriding(old *Block) *Block {
	b := *old
	b.Override = &Override{At: a.Time(), By: a.actor, GraceUntil: old.GraceUntil(), Exceptions: old.Exceptions()}
	if old.Override != nil {
		b.Override.FirstStart, b.Override.AgreedStart = old.Override.FirstStart, old.Override.AgreedStart
	}
	return &b
}

func (op Unblock) apply(a *applier) Result {
	if refused := checkNote(op.Note); refused != nil {
		return Result{Err: refused}
	}
	switch {
	case op.Until.IsZero() && op.Duration == 0 && len(op.Only) == 0:
		return op.end(a)
	case a.before(unblockOverrides):
		return op.override(a)
	}
	return op.exempt(a)
}

// end is Unblock for the whole target and for good.
func (op Unblock) end(a *applier) Result {
	old, refused := a.openBlock(op.ID, op.IfRevision)
	_, invalid := op.returnTime(a.Time())
	if refused := first(refused, invalid); refused != nil {
		return Result{Err: refused}
	}
	b := a.overriding(old)
	b.Override.Undo, b.UnblockNote = a.undoRecordOf(old), op.Note
	if op.At.IsZero() {
		b.State, b.LiftedBy, b.LiftedAt, b.Index = BlockLifted, a.actor, a.Time(), a.index
		b.Override.GraceUntil = time.Time{}
	} else if refused := endAt(b, op.At.UTC()); refused != nil {
		return Result{Err: refused}
	}
	a.changeBlock(old, b, transition(old, b))
	a.forgetOver()
	return Result{Block: b}
}

func (a *applier) undoRecordOf(b *Block) *undoRecord {
	u := &undoRecord{
		Pending: b.State == BlockPending, StartsAt: b.StartsAt, EndsAt: b.EndsAt, StartedAt: b.StartedAt,
		GraceUntil: b.GraceUntil(), Exceptions: b.Exceptions(), Revision: a.index,
	}
	if b.Override != nil {
		u.AgreedStart = b.Override.AgreedStart
	}
	return u
}

// returnTime checks the times of the op, and returns when the block comes back; zero if it does not.
func (op Unblock) returnTime(now time.Time) (time.Time, *Error) {
	until := op.Until.UTC()
	if op.Duration != 0 {
		until = now.Add(op.Duration)
	}
	switch {
	case op.Duration != 0 && !op.Until.IsZero():
		return until, &Error{CodeInvalid, "duration", "is given together with until; give one of them"}
	case !op.At.IsZero() && (!until.IsZero() || len(op.Only) > 0):
		return until, &Error{CodeInvalid, "at", "ends the whole block for good; grace periods and exceptions always begin now"}
	case !op.At.IsZero() && !op.At.After(now):
		return until, &Error{CodeInvalid, "at", stamp(op.At) + " has passed; leave it out to unblock now"}
	case !until.IsZero() && !until.After(now):
		return until, &Error{CodeInvalid, "until", stamp(until) + " has passed; give the time at which the block returns"}
	}
	return until, nil
}

func endAt(b *Block, at time.Time) *Error {
	if b.State == BlockPending && !at.After(b.StartsAt) {
		return &Error{CodeInvalid, "at", fmt.Sprintf("block %s only starts at %s; unblock now to cancel it", b.ID, stamp(b.StartsAt))}
	}
	b.EndsAt = at
	return nil
}

// endsBy reports whether the block ends by itself at or before a time.
func (b *Block) endsBy(t time.Time) bool {
	return !b.EndsAt.IsZero() && !b.EndsAt.After(t) || !b.ConfirmBy.IsZero() && !b.ConfirmBy.After(t)
}

func (a *applier) checkPause(b *Block, until time.Time) *Error {
	if b.State == BlockPending && b.GraceUntil().IsZero() && until.Before(b.StartsAt) {
		return &Error{CodeInvalid, "until", fmt.Sprintf("block %s only starts at %s; this would start it earlier", b.ID, stamp(b.StartsAt))}
	}
	return a.checkUnpaid(b, until)
}

func (op ResumeBlock) apply(a *applier) Result {
	if a.before(resumeEndsOverrides) {
		return op.endOverride(a)
	}
	return op.endExemptions(a)
}
