package clock

import (
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/harm"
)

// tolerance exceeds the difference between two correct clocks.
const tolerance = 10 * time.Second

// harmOf returns the blocks and exemptions that are still wrong after a clock reset. It skips those that both began and ended under the
// wrong clock, because their duration was right. It also skips bans, which affect no customer, and quotas, which correct their own blocks.
func harmOf(view *fsm.View, now time.Time) (harms []harm.Harm) {
	const ended, dated = "which a wrong clock has ended early", "whose times a wrong clock may have set"
	future := now.Add(tolerance)
	for _, e := range view.ExemptionsEndedEarly(future) {
		if !e.CreatedAt.After(future) {
			harms = append(harms, harm.MissingExemption(view, e, ended)...)
		}
	}
	for e := range view.Exemptions() {
		if e.CreatedAt.After(future) && e.EndsAt.After(e.CreatedAt) {
			harms = append(harms, harm.MisdatedExemption(e, dated, "palisade exemption edit "+e.ID+" --until TIME"))
		}
	}
	for b := range view.Blocks("") {
		switch {
		case b.IsBan(), causes.IsOfQuota(b):
		case !b.CreatedAt.After(future):
			if endedEarly(b, future) {
				harms = append(harms, harm.MissingBlock(view, b, now, ended))
			}
		case b.State == fsm.BlockPending:
			harms = append(harms, harm.MisdatedBlock(b, dated, "--at TIME"))
		case b.State == fsm.BlockActive && !b.EndsAt.IsZero():
			harms = append(harms, harm.MisdatedBlock(b, dated, "--until TIME"))
		}
	}
	return harms
}

func endedEarly(b *fsm.Block, future time.Time) bool {
	switch b.LiftedBy {
	case fsm.ByDueTime:
		return b.EndsAt.After(future)
	case fsm.ByNoConfirmation:
		return b.ConfirmBy.After(future)
	}
	return false
}
