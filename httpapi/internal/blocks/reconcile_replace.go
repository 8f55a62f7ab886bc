package blocks

import (
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/internal/services"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// replaceSystem lets the caller take the place of another billing system, and has the report planned again. A report that the hourly limit
// would stop replaces nothing. A dry run only pretends to.
func (r *reconcileRun) replaceSystem(changes *syncPlan, replacement *services.Replacement) error {
	after := *changes
	for ops := range slices.Chunk(replacement.Ops, servicesPerEntry) {
		after.view = after.view.After(fsm.Command{Actor: changes.caller.Actor, Time: r.s.Now(), Op: fsm.Batch{Ops: ops}})
	}
	after.state = syncstate.Read(after.view, changes.state.Actor, changes.state.Reason)
	after.state.ReplacedBy = changes.state.ReplacedBy
	var targets []fsm.Target
	for _, d := range services.Reconcile(r.fleetOf(&after), &r.report).Debtors {
		if len(d.Blocks) == 0 {
			targets = append(targets, fsm.Target{VM: d.VM})
		}
	}
	if r.checkLimit(&after, targets) != nil {
		r.replacesNothing, r.newDebtors = true, map[fsm.Target]bool{}
		for _, t := range targets {
			r.newDebtors[t] = true
		}
		return r.applyReport(changes)
	}
	if r.in.DryRun {
		r.replacesNothing = slices.Contains(r.replaced, replacement.Actor) // the state has refused the ops
		r.noteReplaced(replacement.Actor)
		*changes = after
		return r.applyReport(changes)
	}
	if err := r.writeChunks(changes.state, replacement.Ops); err != nil {
		return err
	}
	r.noteReplaced(replacement.Actor)
	return errOvertaken
}

func (r *reconcileRun) noteReplaced(actor string) {
	if !slices.Contains(r.replaced, actor) {
		r.replaced = append(r.replaced, actor)
	}
}

// lostTrust warns if an admin had trusted the addresses of a replaced system. Trust does not pass on, or any billing token could take it.
func lostTrust(v *fsm.View, state *syncstate.State) (warnings []string) {
	for run := range syncstate.Runs(v) {
		if run.ReplacedBy == state.Actor && run.TrustsAddresses && !state.TrustsAddresses {
			warnings = append(warnings, "the addresses were trusted when "+run.Actor+" reported them, and now give neither anti-spoofing "+
				"nor the suspension page; an admin runs: palisade billing trust-addresses "+state.Actor+", or with --off for "+run.Actor)
		}
	}
	return warnings
}
