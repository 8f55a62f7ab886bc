package billing

import (
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/actors"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/util/text"
)

// findBlockedPayers names the VMs that are blocked for unpaid, although billing has an active service for them and knows of no debt.
func findBlockedPayers(view *fsm.View, now time.Time) string {
	var found text.Findings
	stopped := map[fsm.Target]bool{}
	for _, d := range syncstate.StoppedDebts(view, now) {
		for _, t := range d.Owing() {
			stopped[t] = true
		}
	}
	owes := func(t fsm.Target, actor string) bool { return stopped[t] || hasDebt(view, t, actor, now) }
	for b := range view.Blocks("") {
		if b.State != fsm.BlockActive || b.Reason != fsm.ReasonUnpaid || b.IsFilter() || b.Target.AllVMs || owes(b.Target, "") {
			continue
		}
		for vm := range view.Targeted(b.Target) {
			service, actor := payingService(view, vm)
			if service == "" || owes(fsm.Target{VM: vm.ID}, actor) || !slices.Contains(view.ApplyingTo(vm), b) || owes(b.Target, actor) {
				continue
			}
			found.Add(vm.ID, "service %s of %s is active, but %s has blocked its VM %s for unpaid (%s on %s)",
				service, actors.Name(actor), actors.Name(b.Actor), vm.ID, b.ID, b.Target)
			break
		}
	}
	return found.String()
}

// hasDebt reports whether actor, or a billing system that still reports, has a suspended service for a VM or an account.
func hasDebt(view *fsm.View, t fsm.Target, actor string, now time.Time) bool {
	vm, isVM := view.VM(t.VM)
	for o, s := range syncstate.Debts(view, t) {
		if isVM && isForOtherClient(&s, vm) {
			continue
		}
		if run := syncstate.RunOf(view, o); run.Actor == actor || run.StillReports(view, now) {
			return true
		}
	}
	return false
}

// payingService returns an active service of a VM, and its billing system. Both are "" if there is none.
func payingService(view *fsm.View, vm *fsm.VM) (id, actor string) {
	for o, s := range syncstate.BoundTo(view, vm) {
		if run := syncstate.RunOf(view, o); s.State == syncstate.Active && !isForOtherClient(&s, vm) && !run.TokenDeleted(view) {
			return s.ID, run.Actor
		}
	}
	return "", ""
}

// isForOtherClient reports whether a service does not count for a VM, because somebody else owns that.
func isForOtherClient(s *syncstate.Service, vm *fsm.VM) bool {
	return s.Claim == "" && s.Client != "" && vm.ConfirmedOwner() != "" && vm.Owner != s.Client
}
