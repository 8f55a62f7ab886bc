package recovery

import (
	"slices"

	"github.com/palisade/palisade/fsm"
)

// exemptions finds those that were granted, changed or ended since the backup. They are carried over before the blocks that they pause.
func (c *comparison) exemptions() {
	if !c.backupIsStale || !c.from.HasExemptions() {
		return
	}
	earlier := len(c.out)
	for restored := range c.to.Exemptions() {
		if _, kept := c.from.Exemption(restored.ID); !kept && c.stillMatters(restored) && !c.endsWithSale(restored) {
			end := []fsm.Op{fsm.EndExemption{ID: restored.ID}}
			c.add(Loss{What: exemptionTitle(restored) + " was ended after the backup was made", ops: end}, true)
		}
	}
	for e := range c.from.Exemptions() {
		_, isObject := c.from.Object(fsm.ObjectException, e.ID)
		restored, known := c.to.Exemption(e.ID)
		if isObject || !c.stillMatters(e) || known && sameTerms(e, restored) || c.isInOldBlock(e) {
			continue
		}
		what := " was granted after the backup was made"
		if known {
			what = " was changed after the backup was made"
		}
		ops := append(c.register(e.Subject.VM), fsm.RestoreExemption{Exemption: *e})
		c.add(Loss{What: exemptionTitle(e) + what, Agreed: true, ops: ops}, known)
	}
	if c.to.HasExemptions() {
		c.assume(slices.DeleteFunc(Keep(c.out[earlier:]), declares)) // or a block that returns with them would be added again
	}
}

// declares reports whether an op only registers a VM. Later comparisons must still see that the backup lacks its interfaces.
func declares(op fsm.Op) bool {
	_, is := op.(fsm.DeclareVM)
	return is
}

func exemptionTitle(e *fsm.Exemption) string {
	title := "exemption " + e.ID + " of " + e.Subject.String()
	if !e.EndsAt.IsZero() {
		title += " until " + stamp(e.EndsAt)
	}
	return title
}

// stillMatters leaves out what has ended by itself, and DoNotBlockUntil, which promises compares.
func (c *comparison) stillMatters(e *fsm.Exemption) bool {
	expired := !e.EndsAt.IsZero() && !e.EndsAt.After(c.from.Time())
	return !e.NewBlocksOnly && !expired && (e.Subject.VM == "" || !c.vmIsObsolete(e.Subject.VM))
}

// endsWithSale reports whether carrying over the new owner of an exemption's VM ends it anyway.
func (c *comparison) endsWithSale(e *fsm.Exemption) bool {
	vm, known := c.from.VM(e.Subject.VM)
	restored, inBackup := c.to.VM(e.Subject.VM)
	return known && inBackup && vm.Sale != nil && vm.Sale.Seller == restored.Owner && vm.Owner != restored.Owner
}

func sameTerms(a, b *fsm.Exemption) bool {
	sameExcluded := slices.Equal(a.Excluded, b.Excluded) || b.From.Block != "" // an upgrade widens an exception from one block
	return a.Subject == b.Subject && a.EndsAt.Equal(b.EndsAt) && a.From.Rate == b.From.Rate && sameExcluded &&
		a.PassesFilters == b.PassesFilters
}
