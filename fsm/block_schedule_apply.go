package fsm

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm/internal/table"
)

// apply does not end the block, even if the new end has passed: the state time may be ahead of most clocks. FireBlock ends it once the
// clocks of a majority have reached the end.
func (op PatchBlock) apply(a *applier) Result {
	old, refused := a.openBlock(op.ID, op.IfRevision)
	if refused != nil {
		return Result{Err: refused}
	}
	b, now := *old, a.blockTime()
	if op.Note != nil {
		if refused := checkNote(*op.Note); refused != nil {
			return Result{Err: refused}
		}
		b.Note = *op.Note
	}
	if op.PublicNote != nil {
		if refused := checkPublicNote(*op.PublicNote); refused != nil {
			return Result{Err: refused}
		}
		b.PublicNote = *op.PublicNote
	}
	if op.EditsFilter() {
		if refused := a.editFilter(&b, op); refused != nil {
			return Result{Err: refused}
		}
	}
	if op.Force && b.Target.List != "" {
		b.Forced = true
	}
	if op.Confirm {
		b.ConfirmBy = time.Time{}
	}
	if op.StartsAt != nil {
		if refused := a.moveStart(&b, op.StartsAt.UTC(), now); refused != nil {
			return Result{Err: refused}
		}
	}
	if op.EndsAt != nil {
		b.EndsAt = op.EndsAt.UTC()
	}
	if old.State == BlockPending && !b.EndsAt.IsZero() && !b.EndsAt.After(b.StartsAt) {
		return Result{Err: &Error{CodeInvalid, "ends_at", fmt.Sprintf("%s is not after the start, %s", stamp(b.EndsAt), stamp(b.StartsAt))}}
	}
	if op.StartsAt != nil {
		others, refused := a.reschedule(old, &b, op.Grace)
		if refused != nil {
			return Result{Err: refused}
		}
		defer a.updateBlocks(others)
	}
	if equalBlocks(old, &b) {
		return Result{Block: old}
	}
	if old.State != b.State {
		b.Index = a.index
	}
	return Result{Block: a.changeBlock(old, &b, transition(old, &b))}
}

// moveStart changes the start of a pending block, and moves its confirmation deadline by the same time.
func (a *applier) moveStart(b *Block, start, now time.Time) *Error {
	if b.State != BlockPending {
		return &Error{CodeConflict, "starts_at", fmt.Sprintf("block %s has started, at %s", b.ID, stamp(b.Since()))}
	}
	if start.Before(now) {
		start = now
	}
	if refused := a.checkUnpaid(b, start); refused != nil {
		return refused
	}
	a.shiftStart(b, start)
	if start.Before(b.GraceUntil()) {
		b.Override = a.overriding(b).Override
		b.Override.GraceUntil = start
	}
	if start.Equal(now) {
		b.State, b.StartedAt = BlockActive, now
	}
	return nil
}

func (a *applier) shiftStart(b *Block, start time.Time) {
	if !b.ConfirmBy.IsZero() && b.GraceUntil().IsZero() { // a grace period has not moved the deadline
		b.ConfirmBy = start.Add(b.ConfirmBy.Sub(b.StartsAt))
	}
	b.StartsAt = start
}

func (op FireBlock) apply(a *applier) Result {
	old, refused := a.openBlock(op.ID, 0)
	if refused != nil {
		return Result{Err: refused}
	}
	if op.Revision != old.Revision {
		return Result{Err: &Error{CodeRevision, "revision",
			fmt.Sprintf("revision %d was expected, block %s is at revision %d", op.Revision, old.ID, old.Revision)}}
	}
	at, due := op.At.UTC(), old.Due()
	if due.IsZero() || at.Before(due) {
		return Result{Err: &Error{CodeConflict, "at", fmt.Sprintf("nothing is due for block %s at %s", old.ID, stamp(at))}}
	}
	if old.State == BlockActive && !old.endsBy(at) {
		return a.removeExceptions(old, "at", func(e BlockException) bool { return !e.EndsAt.IsZero() && !e.EndsAt.After(at) })
	}
	if old.State == BlockActive {
		by := ByDueTime
		if soonest(old.EndsAt, old.ConfirmBy).Equal(old.ConfirmBy) {
			by = ByNoConfirmation
		}
		return Result{Block: a.endBlock(old, BlockEnded, by, at)}
	}
	b := *old
	b.State, b.StartedAt, b.Index = BlockActive, at, a.index
	return Result{Block: a.changeBlock(old, &b, EventBlockStarted)}
}

// doNotBlockUntil returns the time until which the target must not be blocked for ReasonUnpaid, and the account or VM that sets it.
func (s *state) doNotBlockUntil(t Target) (until time.Time, source string) {
	later := func(at time.Time, by string) {
		if at.After(until) {
			until, source = at, by
		}
	}
	account := func(id, why string) {
		if acct, ok := table.Get(&s.accounts, []byte(id)); ok && id != "" {
			later(acct.DoNotBlockUntil, "account "+id+why)
		}
	}
	switch {
	case t.VM != "":
		if vm, ok := table.Get(&s.vms, []byte(t.VM)); ok {
			later(vm.DoNotBlockUntil, "VM "+vm.ID)
			account(vm.Owner, "")
		}
	case t.Account != "":
		account(t.Account, "")
		for vm := range table.Under(&s.owners, groupKey(t.Account)) {
			later(vm.DoNotBlockUntil, "VM "+vm.ID)
		}
	case t.Prefix.IsValid():
		for vm := range s.VMsWithin(t.Prefix) {
			later(vm.DoNotBlockUntil, "VM "+vm.ID+" (it has an address there)")
			account(vm.Owner, " (its VM "+vm.ID+" has an address there)")
		}
	}
	return until, source
}

// DoNotBlockUntil returns the time before which blocks of ReasonUnpaid on the target are refused, the zero time if there is none.
func (v *View) DoNotBlockUntil(t Target) time.Time {
	until, _ := v.doNotBlockUntil(t)
	return until
}

// checkUnpaid refuses a block of ReasonUnpaid that would start before doNotBlockUntil.
func (a *applier) checkUnpaid(b *Block, start time.Time) *Error {
	if b.Reason != ReasonUnpaid {
		return nil
	}
	until, source := a.doNotBlockUntil(b.Target)
	if !start.Before(until) {
		return nil
	}
	return &Error{CodeNotYet, "reason", fmt.Sprintf("%s is not to be blocked for the reason %s before %s; the block would start at %s",
		source, ReasonUnpaid, stamp(until), stamp(start))}
}

// postpone moves pending blocks of ReasonUnpaid that would start before doNotBlockUntil to that time: blocks on the account ("" for none),
// on the VMs, and on the addresses of the VMs.
func (a *applier) postpone(account string, vms iter.Seq[*VM]) {
	unpaid := make(map[uint64]*Block)
	note := func(b *Block) bool {
		if b.Reason == ReasonUnpaid {
			unpaid[blockNumber(b)] = b
		}
		return true
	}
	if account != "" {
		table.Under(&a.pending, targetKey(Target{Account: account}))(note)
	}
	for vm := range vms {
		if until, _ := a.doNotBlockUntil(Target{VM: vm.ID}); until.IsZero() {
			continue
		}
		table.Under(&a.pending, targetKey(Target{VM: vm.ID}))(note)
		for _, p := range vm.AllAddresses() {
			overlapping(&a.pending, &a.agreed, p)(note)
		}
	}
	for _, number := range slices.Sorted(maps.Keys(unpaid)) {
		old := unpaid[number]
		until, _ := a.doNotBlockUntil(old.Target)
		if !old.StartsAt.Before(until) {
			continue
		}
		b := *old
		length := b.EndsAt.Sub(b.StartsAt)
		a.shiftStart(&b, until)
		if !b.EndsAt.IsZero() && !b.EndsAt.After(until) {
			b.EndsAt = until.Add(length) // the length stays as agreed
		}
		a.changeBlock(old, &b, EventBlockChanged)
	}
}
