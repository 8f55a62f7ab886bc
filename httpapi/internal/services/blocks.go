package services

import (
	"cmp"
	"maps"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/retention"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/util/text"
)

// references are the VMs to which services refer in any way, bound or not.
type references struct {
	reported map[string]bool // by a current service
	// doubtful has the VMs, and the digests of the names, that an unbound debtor or a refused line may mean.
	doubtful map[string]bool
	former   map[string]bool // a service has left the VM, or has ended
	// unidentified is true if some debtor could have any VM.
	unidentified bool
}

// decideBlocks finds the VMs to block, and the blocks to lift.
func (p *planner) decideBlocks() {
	if p.plan.Outdated {
		return
	}
	awaited := p.awaitedVMs()
	paid := p.paidVMs(awaited)
	debtors, refs := p.findDebtors(paid, awaited), p.findReferences()
	var unclaimed []*fsm.Block
	for _, b := range p.blocksToDecide(&refs, awaited) {
		id := b.Target.VM
		vm, known := p.View.VM(id)
		i, isDebtor := debtors[id]
		switch {
		case isDebtor && !inherited(b, vm):
			p.plan.Debtors[i].Blocks = append(p.plan.Debtors[i].Blocks, b)
		case isDebtor, !known, retention.Deleted(p.View, vm, p.Now) && !p.mayBeOff(vm), paid[id]:
			p.plan.Lift = append(p.plan.Lift, b)
		case slices.ContainsFunc(p.byVM[id], p.keepsBlock), p.isDoubtful(b, &refs):
		case refs.reported[id], refs.former[id], vm.State == fsm.VMGone:
			p.plan.Lift = append(p.plan.Lift, b)
		case !refs.unidentified:
			unclaimed = append(unclaimed, b)
		}
	}
	p.liftUnclaimed(unclaimed)
}

// findDebtors adds the VMs to block to the plan, and returns their positions in it.
func (p *planner) findDebtors(paid, awaited map[string]bool) map[string]int {
	positions := map[string]int{}
	for _, s := range p.services {
		if !p.owes(s, awaited) {
			continue
		}
		if _, listed := positions[s.vm.ID]; listed || paid[s.vm.ID] {
			continue
		}
		d := Debtor{Result: s.result, VM: s.vm.ID, Name: s.Name, Note: cmp.Or(s.line.Note, notePrefix+s.ID)}
		if previous, known := p.View.VM(s.PreviousVM); known && previous.State == fsm.VMGone && previous.Life == s.PreviousLife {
			d.PreviousVM = previous.ID
		}
		positions[s.vm.ID] = len(p.plan.Debtors)
		p.plan.Debtors = append(p.plan.Debtors, d)
	}
	return positions
}

// owes reports whether a service asks for a block of its VM.
func (p *planner) owes(s *service, awaited map[string]bool) bool {
	switch {
	case !s.current || s.vm == nil || s.State != syncstate.Suspended:
		return false
	case p.mayBeOff(s.vm):
		_, mayBePaid := awaited[s.vm.ID]
		return !mayBePaid && s.counts()
	case s.vm.State == fsm.VMGone:
		return false
	}
	return s.Match == syncstate.Bound || s.Match == syncstate.Shared || s.provisional || s.Claim != ""
}

func (p *planner) findReferences() references {
	refs := references{reported: map[string]bool{}, doubtful: map[string]bool{}, former: map[string]bool{}}
	for _, s := range p.services {
		vms := []string{s.VM, s.stored.VM}
		if s.vm != nil {
			vms = append(vms, s.vm.ID)
		}
		if p.awaitsDeletedID(s) {
			vms = append(vms, s.Name)
		}
		uncertain := s.Match == syncstate.Uncertain || s.stored.Match == syncstate.Uncertain && s.Match == syncstate.Gone
		if uncertain && s.stored.State == syncstate.Suspended && s.State == syncstate.Active {
			for _, vm := range p.find(s.Name) { // the payment lifts a provisional block, also on a VM with another id
				vms = append(vms, vm.ID)
			}
		}
		refused := s.line != nil && !s.current && s.problem != ""
		unbound := s.vm == nil && s.Match != syncstate.Gone && s.Match != syncstate.Reassigned
		doubt := unbound && (refused || s.State == syncstate.Suspended)
		name := s.Name
		if s.line != nil {
			name = cmp.Or(s.line.VM, name)
			refs.unidentified = refs.unidentified || doubt && (refused || s.line.Error != "")
		}
		if doubt && name != "" {
			refs.doubtful[syncstate.Digest(name)] = true
			for _, vm := range p.find(name) {
				refs.doubtful[vm.ID] = true
			}
		}
		refs.former[s.PreviousVM] = true
		for _, id := range vms {
			refs.reported[id] = refs.reported[id] || s.current
			refs.former[id] = refs.former[id] || s.State == syncstate.Ended
		}
	}
	return refs
}

// paidVMs returns the VMs with an active service. That outweighs a suspended one: cutting off a paying customer is the greater harm.
func (p *planner) paidVMs(awaited map[string]bool) map[string]bool {
	paid := maps.Clone(awaited)
	for _, s := range p.services {
		if s.vm != nil && s.State == syncstate.Active && s.counts() {
			paid[s.vm.ID] = true
		} else if p.awaitsDeletedID(s) {
			paid[s.Name] = true
		}
	}
	return paid
}

// awaitsDeletedID reports whether a new order's VM is about to get the id of a deleted one. It must not start with that VM's debt.
func (p *planner) awaitsDeletedID(s *service) bool {
	return s.AwaitsVM(p.Now) && p.View.IsArchived(s.Name)
}

// keepsBlock reports whether a bound service keeps its VM's existing block.
func (p *planner) keepsBlock(s *service) bool {
	if s.State == syncstate.Ended {
		return p.report.KeepDebtors && s.counts()
	}
	return s.State == syncstate.Suspended
}

// inherited reports whether a block was made for an earlier customer. It may be archived or lifted, so a debtor needs a new one.
func inherited(b *fsm.Block, vm *fsm.VM) bool {
	number, _ := fsm.ParseBlockID(b.ID)
	return vm.Predecessor != nil && number <= vm.Predecessor.LastBlock || vm.Sale != nil && number <= vm.Sale.LastBlock
}

// liftUnclaimed lifts blocks that belong to no known service, such as those of a plain sync. Many of them suggest a wrong query.
func (p *planner) liftUnclaimed(blocks []*fsm.Block) {
	few := 2*len(blocks) <= len(p.Blocks) && p.report.Table == nil // a table can be cut off anywhere
	if few || len(blocks) <= p.report.AllowLifting {
		p.plan.Lift = append(p.plan.Lift, blocks...)
		return
	}
	const examples = 5
	ids := make([]string, len(blocks))
	for i, b := range blocks {
		ids[i] = b.Target.VM
	}
	p.warn("%d of %d blocks are on VMs without a service (%s). They stay, because the report may be incomplete; lift them, or set "+
		"allow_lifting to %[1]d", len(blocks), len(p.Blocks), text.FirstFew(ids, examples, ", "))
}
