package harm

import (
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/causes"
)

// Entry is a recorded harm.
type Entry struct {
	Harm
	ID    string
	Since time.Time // when it was recorded
}

// Open returns the recorded harms that are neither gone nor dismissed, the latest first.
func Open(view *fsm.View, now time.Time) (open []Entry) {
	for o, s := range Records.All(view) {
		if !s.Dismissed && !s.Gone(view, now) {
			open = append(open, Entry{Harm: s.Harm, ID: o.ID, Since: o.ChangedAt})
		}
	}
	slices.SortStableFunc(open, func(a, b Entry) int { return b.Since.Compare(a.Since) })
	return open
}

// Gone reports whether the state shows that the harm is over.
func (h Harm) Gone(view *fsm.View, now time.Time) bool {
	vm, known := view.VM(h.Target.VM)
	switch {
	case !h.Until.IsZero() && !now.Before(h.Until):
		return true
	case h.Missing != nil: // an unknown VM may have been lost with its block, and is then registered again
		sold := known && h.Missing.Account != "" && vm.Owner != h.Missing.Account
		return sold || view.IsArchived(h.Target.VM) || h.replaced(view)
	case h.Target.VM != "" && !known:
		return true
	case h.Block != "":
		return !h.restricted(view)
	case h.Exemption != nil:
		return slices.ContainsFunc(view.ExemptionsOn(h.Target), func(e *fsm.Exemption) bool {
			return causeFlags(&e.From) == causeFlags(h.Exemption)
		})
	case h.Misdated != nil:
		return !h.Misdated.unchanged(view)
	case h.Outdated != nil:
		b, stored := view.Block(h.Outdated.ID)
		return !stored || b.State.Over() || !fsm.SameTerms(b.Terms, h.Outdated.Terms)
	case h.LostVM:
		return !known || vm.State != fsm.VMLost
	}
	return false
}

// restricted reports whether h.Block applies to the target, or will before the harm ends.
func (h Harm) restricted(view *fsm.View) bool {
	b, known := view.Block(h.Block)
	switch {
	case !known || b.State.Over():
		return false
	case b.State == fsm.BlockPending && view.Exempting(b) != nil: // staff have paused it
		return false
	case b.State == fsm.BlockPending && !h.Until.IsZero() && !b.StartsAt.Before(h.Until):
		return false
	case b.Target == h.Target:
		return true
	}
	return slices.ContainsFunc(reaching(view, h.Target), func(other *fsm.Block) bool { return other.ID == b.ID })
}

// replaced reports whether another block does the job of the missing one. It must have the same reason: a block for an unpaid bill ends
// with the payment, and would then free a spammer. So would a policy's block that ends earlier.
func (h Harm) replaced(view *fsm.View) bool {
	return slices.ContainsFunc(slices.AppendSeq(reaching(view, h.Target), view.OpenOn(h.Target)), func(b *fsm.Block) bool {
		partial := h.Target.Account != "" && b.Target != h.Target // it is on one of the account's VMs or addresses
		brief := b.Incident != "" && !b.EndsAt.IsZero() && (h.Until.IsZero() || b.EndsAt.Before(h.Until))
		late := b.State == fsm.BlockPending && b.StartsAt.After(h.Missing.StartsAt)
		return b.Reason == h.Missing.Reason && h.Missing.coveredBy(b) && !partial && !brief && !late
	})
}

func (m *Missing) coveredBy(b *fsm.Block) bool {
	if m.Terms == nil {
		return m.kindCoveredBy(b)
	}
	return b.Covers(m.Terms)
}

func (m *Misdated) unchanged(view *fsm.View) bool {
	if b, known := view.Block(m.ID); known {
		return !b.State.Over() && b.StartsAt.Equal(m.StartsAt) && b.EndsAt.Equal(m.EndsAt)
	}
	e, known := view.Exemption(m.ID)
	return known && e.EndsAt.Equal(m.EndsAt)
}

// reaching returns the blocks that apply to a VM, an account or an address, or will.
func reaching(view *fsm.View, t fsm.Target) (blocks []*fsm.Block) {
	active, planned := causes.Of(view, t)
	for _, c := range slices.Concat(active, planned) {
		blocks = append(blocks, c.Block)
	}
	return blocks
}
