package services

import (
	"cmp"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// Staff block debtors by hand, or import them, before billing is connected. A payment also ends these blocks.

// decidePayments lifts the blocks for unpaid that no report would lift otherwise, for the services that this report shows as paid.
func (p *planner) decidePayments() {
	var payments []*service
	reported := map[string]*service{} // by the id of the object
	for _, s := range p.services {
		if !s.current {
			continue
		}
		reported[p.State.ServiceKey(s.ID)] = s
		if s.State == syncstate.Active && s.stored.State == syncstate.Suspended {
			payments = append(payments, s)
		}
	}
	lifted := map[*fsm.Block]bool{}
	for _, s := range payments {
		for _, t := range p.paidTargets(s) {
			blocks := p.abandonedBlocks(t)
			if len(blocks) == 0 || p.hasDebt(t, reported) {
				continue
			}
			s.freesCustomer = true
			for _, b := range blocks {
				if !lifted[b] {
					lifted[b], p.plan.Lift = true, append(p.plan.Lift, b)
				}
			}
		}
	}
}

// paidTargets returns the VM and the account for which a service pays. Billing knows nothing about the bills for an account's apps.
func (p *planner) paidTargets(s *service) (targets []fsm.Target) {
	account := s.Client
	if s.vm != nil && s.counts() {
		targets, account = append(targets, fsm.Target{VM: s.vm.ID}), cmp.Or(account, s.vm.ConfirmedOwner())
	}
	if account == "" {
		return targets
	}
	for range shared.Apps.OfAccount(p.View, account) {
		return targets
	}
	return append(targets, fsm.Target{Account: account})
}

// abandonedBlocks returns the started blocks for unpaid on a target that nobody would lift. For a VM, these include the blocks on the
// deleted VMs that it may continue, which could otherwise be transferred to it later.
func (p *planner) abandonedBlocks(t fsm.Target) []*fsm.Block {
	blocks := slices.Collect(p.View.OpenOn(t))
	if t.VM != "" {
		for _, id := range shared.PossiblePredecessors(p.View, t.VM) {
			if earlier, known := p.View.VM(id); known && earlier.State == fsm.VMGone && earlier.OriginalID == "" && !p.mayBeOff(earlier) {
				blocks = slices.AppendSeq(blocks, p.View.OpenOn(fsm.Target{VM: id}))
			}
		}
	}
	return slices.DeleteFunc(blocks, func(b *fsm.Block) bool {
		started := b.State == fsm.BlockActive || b.Paused()
		return b.Reason != fsm.ReasonUnpaid || !started || t.VM != "" && p.isCallersBlock(b) || p.isLookedAfter(b)
	})
}

// isLookedAfter reports whether a program is in charge of a block, and still runs.
func (p *planner) isLookedAfter(b *fsm.Block) bool {
	if causes.OriginOf(p.View, b).Policy != "" {
		return true
	}
	if !syncstate.Maintains(p.View, b) { // a billing token may also add and lift single blocks
		return syncstate.ScopeOf(p.View, b.Actor) == fsm.ScopeBilling
	}
	run := syncstate.ReadRun(p.View, b.Actor, b.Reason)
	if run.ReplacedBy != "" {
		run = syncstate.ReadRun(p.View, run.ReplacedBy, b.Reason)
	}
	return run.StillReports(p.View, p.Now)
}

// hasDebt reports whether a service of a VM or an account is still suspended, here or in another system that reports.
func (p *planner) hasDebt(t fsm.Target, reported map[string]*service) bool {
	for _, s := range reported {
		hasVM := s.vm != nil && (s.vm.ID == t.VM || t.Account != "" && s.Client == "" && s.vm.Owner == t.Account)
		if s.State == syncstate.Suspended && (hasVM && s.counts() || t.Account != "" && s.Client == t.Account) {
			return true
		}
	}
	vm, _ := p.View.VM(t.VM)
	for o, s := range syncstate.Debts(p.View, t) {
		if reported[o.ID] != nil || vm != nil && ownedByOther(vm, s.Client) {
			continue
		}
		if run := syncstate.RunOf(p.View, o); run.Actor == p.State.Actor || run.StillReports(p.View, p.Now) {
			return true
		}
	}
	return false
}
