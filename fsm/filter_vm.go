package fsm

import "slices"

// The blocks on the traffic to a VM follow its customer's service, as exemptions do.

// endFilters ends the blocks on the traffic to a VM that its customer has left, and their pauses.
func (a *applier) endFilters(vm string) {
	a.removeExemptions(a.ExemptionsOn(Target{ToVM: vm})...)
	for _, b := range slices.Collect(a.OpenOn(Target{ToVM: vm})) {
		a.endBlock(b, BlockEnded, ByReassignment, a.Time())
	}
}

// MovableFilters returns the blocks that MoveExemptions would take from a VM. That of a policy belongs to an incident of the old VM.
func (s *state) MovableFilters(vm string) []*Block {
	return slices.DeleteFunc(slices.Collect(s.OpenOn(Target{ToVM: vm})), func(b *Block) bool { return b.Incident != "" })
}

// archiveFilters gives the open blocks on the traffic to a VM, up to a number, to its earlier life.
func (a *applier) archiveFilters(from, to string, last uint64) {
	later := func(b *Block) bool { return blockNumber(b) > last }
	a.moveFilters(slices.DeleteFunc(slices.Collect(a.OpenOn(Target{ToVM: from})), later), to)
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
	return refused != nil || vm.Life > lifted.Index || vm.Sale != nil && vm.Sale.Index > lifted.Index
}
