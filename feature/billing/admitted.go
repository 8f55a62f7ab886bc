package billing

import (
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// syncsWithAdmitted is like syncsOf, but also counts the admitted debtors that wait for their blocks.
func syncsWithAdmitted(v *fsm.View, now time.Time) []billingSync {
	all := syncsOf(v)
	isUnpaid := func(b *fsm.Block) bool { return b.Reason == fsm.ReasonUnpaid }
	for i := range all {
		for target := range syncstate.ReadRun(v, all[i].Actor, all[i].Reason).Debtors(now).Admitted() {
			if !slices.ContainsFunc(slices.Collect(v.OpenOn(target)), isUnpaid) {
				all[i].Admitted++
			}
		}
	}
	return all
}
