package services

import (
	"cmp"
	"slices"
	"sync"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// Staff block debtors by hand, or import them, before billing is connected. A payment also ends these blocks.

// decidePayments lifts the blocks for unpaid that no report would lift otherwise, for the services that this report shows as paid.
func (p *planner) decidePayments() {
	known := sync.OnceValue(p.knownDebts)
	freed, lifted := map[fsm.Target]bool{}, map[*fsm.Block]bool{} // freed has all targets that are decided
	for _, s := range p.payments() {
		for _, t := range p.paidTargets(s) {
			if _, decided := freed[t]; !decided {
				blocks := p.abandonedBlocks(t)
				freed[t] = len(blocks) > 0 && !p.hasDebt(t, known())
				for _, b := range blocks {
					if freed[t] && !lifted[b] {
						lifted[b], p.plan.Lift = true, append(p.plan.Lift, b)
					}
				}
			}
			s.freesCustomer = s.freesCustomer || freed[t]
		}
	}
}

// payments returns the services that were suspended, and that the report has as active.
func (p *planner) payments() (paid []*service) {
	stopped := p.paidStoppedDebts()
	for _, s := range p.services {
		if s.current && s.State == syncstate.Active && (s.stored.State == syncstate.Suspended || stopped[s.ID]) {
			paid = append(paid, s)
		}
	}
	return paid
}

// paidStoppedDebts returns the ids of the paid services whose suspension the hourly limit had stopped. The limit stops wrong queries, and
// the corrected query then has many of their debtors as active. So a debt that no admin has admitted counts as paid only if the report
// clears no other such account.
func (p *planner) paidStoppedDebts() map[string]bool {
	active := map[string]bool{}
	for _, s := range p.services {
		if s.current && s.State == syncstate.Active {
			active[s.ID] = true
		}
	}
	cleared := slices.DeleteFunc(p.State.Debtors(p.Now), func(d syncstate.Debtor) bool { return !active[d.Service] })
	corrected := cleared.Waiting().Accounts() > 1
	paid := map[string]bool{}
	for i := range cleared {
		admitted := !cleared[i].AdmittedAt.IsZero()
		paid[cleared[i].Service] = admitted || !corrected
	}
	return paid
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
		return b.Reason != fsm.ReasonUnpaid || !started || t.VM != "" && p.isCallersBlock(b) || p.isManaged(b)
	})
}

// isManaged reports whether a policy, a billing token or a sync that still runs decides when a block ends.
func (p *planner) isManaged(b *fsm.Block) bool {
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
	if b.Target.VM == "" && run.Actor == p.State.Actor { // it is from a list of the caller, whose reports decide only blocks on VMs
		return false
	}
	return run.StillReports(p.View, p.Now)
}

// debts has what the stored services don't say about debts.
type debts struct {
	reported map[string]bool     // the services whose state the report replaces, by the id of the object
	owing    map[fsm.Target]bool // by the report, or by a suspension that the hourly limit has stopped
}

func (p *planner) knownDebts() debts {
	known := debts{reported: map[string]bool{}, owing: map[fsm.Target]bool{}}
	for _, s := range p.services {
		if !s.current {
			continue
		}
		known.reported[p.State.ServiceKey(s.ID)] = true
		if s.State != syncstate.Suspended {
			continue
		}
		account := s.Client
		if s.vm != nil && s.counts() {
			known.owing[fsm.Target{VM: s.vm.ID}], account = true, cmp.Or(account, s.vm.Owner)
		}
		if account != "" {
			known.owing[fsm.Target{Account: account}] = true
		}
	}
	for run, d := range syncstate.StoppedDebts(p.View, p.Now) {
		counts := run.StillReports(p.View, p.Now)
		if run.Actor == p.State.Actor { // a complete report replaces all of these
			counts = !p.report.Complete && !known.reported[p.State.ServiceKey(d.Service)]
		}
		for _, t := range d.Owing() {
			known.owing[t] = known.owing[t] || counts
		}
	}
	return known
}

// hasDebt reports whether a service of a VM or an account is still suspended, here or in another system that reports.
func (p *planner) hasDebt(t fsm.Target, known debts) bool {
	if known.owing[t] {
		return true
	}
	vm, _ := p.View.VM(t.VM)
	for o, s := range syncstate.Debts(p.View, t) {
		if known.reported[o.ID] || vm != nil && ownedByOther(vm, s.Client) {
			continue
		}
		if run := syncstate.RunOf(p.View, o); run.Actor == p.State.Actor || run.StillReports(p.View, p.Now) {
			return true
		}
	}
	return false
}
