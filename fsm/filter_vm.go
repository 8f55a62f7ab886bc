package fsm

import (
	"iter"
	"slices"

	"github.com/palisade/palisade/fsm/internal/table"
)

// A VM's filters follow its machine, until staff give that to another customer. See also FormerOwner.

// endAllFilters ends the filters of a VM that its customer has left, and their pauses.
func (a *applier) endAllFilters(vm string) {
	a.removeExemptions(a.ExemptionsOn(Target{ToVM: vm})...)
	a.endFilters(slices.Collect(a.OpenOn(Target{ToVM: vm})))
}

// endFilters ends filters that were made for another customer of their VM, and their pauses.
func (a *applier) endFilters(filters []*Block) {
	for _, listed := range filters {
		b, _ := a.Block(listed.ID)
		a.endBlock(b, BlockEnded, ByReassignment, a.Time())
		a.removeExemptions(slices.DeleteFunc(a.ExemptionsOn(b.Target), func(e *Exemption) bool { return !e.AppliesTo(b) })...)
	}
}

// keepingFiltersOf iterates over the VMs that have left an account, and to which its filters still apply.
func (s *state) keepingFiltersOf(account string) iter.Seq[*VM] {
	return func(yield func(*VM) bool) {
		for vm := range table.Under(&s.formerOwners, groupKey(account)) {
			if vm.FormerOwners[formerIndex(vm.FormerOwners, account)].Filtered && !yield(vm) {
				return
			}
		}
	}
}

// MovableFilters returns the blocks that MoveExemptions would take from a VM. That of a policy belongs to an incident of the old VM.
func (s *state) MovableFilters(vm string) []*Block {
	return slices.DeleteFunc(slices.Collect(s.OpenOn(Target{ToVM: vm})), func(b *Block) bool { return b.Incident != "" })
}

// archiveFilters gives the open blocks on the traffic to a VM, up to a number, to its earlier life. Those that were made for the owner
// of the next life stay.
func (a *applier) archiveFilters(from *VM, to string, last uint64, nextOwner string) {
	stays := func(b *Block) bool {
		return blockNumber(b) > last || nextOwner != "" && from.FormerOwnerOf(b) == nextOwner
	}
	a.moveFilters(slices.DeleteFunc(slices.Collect(a.OpenOn(Target{ToVM: from.ID})), stays), to)
}

// moveFilters gives blocks to another VM. They keep their ids and their pauses.
func (a *applier) moveFilters(blocks []*Block, to string) {
	for _, old := range blocks {
		for _, pause := range a.ExemptionsOn(old.Target) {
			if pause.AppliesTo(old) {
				e := *pause
				e.Subject.ToVM = to
				a.changeExemption(pause, &e, EventExemptionMoved)
			}
		}
		b := *old
		b.Target.ToVM, b.Index = to, a.index
		a.changeBlock(old, &b, EventBlockChanged)
	}
}

// filterReassigned reports whether the VM of a filter has gone to another customer since the block was lifted.
func (a *applier) filterReassigned(lifted *Block) bool {
	if lifted.Target.ToVM == "" {
		return false
	}
	vm, refused := a.registeredVM(lifted.Target.ToVM, 0)
	return refused != nil || max(vm.Life, vm.HandedOver) > lifted.Index || vm.Sale != nil && vm.Sale.Index > lifted.Index
}
