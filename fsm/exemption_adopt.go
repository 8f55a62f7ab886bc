package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm/internal/table"
)

// A block can have a grace period or exceptions for which there is no exemption: a copy of a block, one whose lift is undone, or one that
// is being migrated. The functions in this file store the missing exemptions.

// adoptOverride stores the exemptions for a block's grace period and exceptions, unless they exist.
func (a *applier) adoptOverride(b *Block) {
	until := b.GraceUntil()
	if b.State == BlockPending && !until.IsZero() {
		until = b.StartsAt // staff may have extended it
	}
	paid := b.Reason == ReasonUnpaid && b.State.Over() && b.lastUnblock() == nil
	if existing := a.Exempting(b); until.After(a.Time()) && !paid && (existing == nil || !existing.EndsAt.Equal(until)) {
		e := a.exemptionFor(b, b.Target, until)
		e.Actor, e.CreatedAt = b.Override.By, b.Override.At
		switch { // as in Block.repeats
		case b.Reason == ReasonUnpaid:
		case strings.HasPrefix(b.Actor, anyPolicy):
			e.From.Author = anyPolicy
		case strings.HasPrefix(b.Actor, "token:"):
			e.From.Author = b.Actor
		default:
			e.From.Block = b.originalID()
		}
		a.adopt(e, b)
	}
	a.adoptExceptions(b, func(x BlockException) bool {
		return !b.State.Over() || b.State == BlockEnded && x.EndsAt.After(a.Time())
	})
}

// adoptExceptions stores the exemptions for some of a block's exceptions, unless they exist.
func (a *applier) adoptExceptions(b *Block, match func(BlockException) bool) {
	existing := a.exceptionsFor(b)
	for _, x := range b.Exceptions() {
		vm, known := table.Get(&a.vms, []byte(x.Target.VM))
		valid := x.Target.given() == 1 && x.Target.check("only") == nil && (x.Target.VM == "" || known && vm.Owner == b.Target.Account)
		if valid && match(x) && !slices.Contains(existing, x) {
			e := a.exemptionFor(b, x.Target, x.EndsAt)
			e.Actor, e.CreatedAt = x.Actor, b.Override.At
			a.adopt(e, b)
		}
	}
}

// adopt stores an exemption that was granted in another form, on block b or on none.
func (a *applier) adopt(e *Exemption, b *Block) {
	if b != nil {
		a.exclude(e, b, func(other *Block) bool {
			pausedWithIt := e.Subject == other.Target && other.postponed() && other.StartsAt.Equal(e.EndsAt)
			return !pausedWithIt
		})
	}
	if e.ID == "" {
		e.ID = a.newExemptionID()
	}
	e.Actor, e.CreatedAt, e.Holder = cmp.Or(e.Actor, a.actor), soonest(e.CreatedAt, a.Time()), a.holderOfSubject(e)
	a.changeExemption(nil, e, EventExemptionImported)
}
