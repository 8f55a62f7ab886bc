package services

import (
	"iter"
	"maps"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// A billing system reports each payment and suspension at once, and such a report must not cost as much as a complete one. A service that
// it leaves out, and that is bound to a VM, matters only for the VMs to which it refers. So it is read only if the report can
// reach one of these. The exception is a debtor who has lost that VM, and so may mean any other; see isDoubtful.

// maxSelectedFor is the number of lines from which reading all services is as quick as selecting some.
const maxSelectedFor = 1000

func (p *planner) selectsServices() bool {
	return !p.report.Complete && !p.readsAll && len(p.report.Services) <= maxSelectedFor
}

// storedServices iterates over the stored services that can matter for the plan, sorted by id.
func (p *planner) storedServices() iter.Seq2[*fsm.Object, syncstate.Service] {
	if !p.selectsServices() {
		return p.State.Services()
	}
	selected, reached := map[string]bool{}, map[string]bool{} // the ids of services and of VMs
	reach := func(names ...string) {
		for _, name := range names {
			if name == "" {
				continue
			}
			reached[name], reached[shared.LastReplacement(p.View, name)] = true, true
			for _, vm := range p.find(name) {
				reached[vm.ID] = true
			}
		}
	}
	for i := range p.report.Services {
		line := &p.report.Services[i]
		stored, _ := p.State.Service(line.ID)
		selected[line.ID] = true
		reach(line.VM, stored.Name, stored.VM, stored.PreviousVM)
	}
	for _, s := range p.State.UnboundServices() {
		selected[s.ID] = true
		if s.State == syncstate.Active { // it may free a VM that no line names; see awaitedVMs
			reach(s.Name)
		}
	}
	for vm := range reached {
		for _, id := range append(shared.PossiblePredecessors(p.View, vm), vm) {
			for _, s := range syncstate.ServicesOf(p.View, id) {
				selected[s.ID] = true // if it is another system's, this one's service with that id is read for nothing
			}
		}
	}
	return p.State.ServicesWithIDs(slices.Sorted(maps.Keys(selected)))
}

// isDoubtful reports whether an unbound debtor or a refused line may mean the VM of a block. If it can't tell from the selected services,
// the plan is made again with all. Neither a payment nor a suspension asks that.
func (p *planner) isDoubtful(b *fsm.Block, refs *references) bool {
	doubtful := refs.doubtful[b.Target.VM] || refs.doubtful[p.State.Line(b.ID)]
	if !doubtful && p.selectsServices() {
		p.needsAll = true
	}
	return doubtful
}

// blocksToDecide returns the caller's blocks that the report can keep or lift, its own before the inherited ones.
func (p *planner) blocksToDecide(refs *references, awaited map[string]bool) (blocks []*fsm.Block) {
	concerns := func(vm string) bool { return vm != "" && (p.report.Complete || refs.reported[vm] || awaited[vm]) }
	if !p.FindsBlocks {
		return slices.DeleteFunc(slices.Clone(p.Blocks), func(b *fsm.Block) bool { return !concerns(b.Target.VM) })
	}
	vms := maps.Clone(awaited)
	maps.Copy(vms, refs.reported)
	var inherited []*fsm.Block
	for vm := range vms {
		if !concerns(vm) {
			continue
		}
		for _, b := range p.State.BlocksOn(vm) {
			if b.Actor == p.State.Actor {
				blocks = append(blocks, b)
			} else {
				inherited = append(inherited, b)
			}
		}
	}
	slices.SortFunc(blocks, syncstate.OldestFirst)
	slices.SortFunc(inherited, syncstate.OldestFirst)
	return append(blocks, inherited...)
}

// isCallersBlock reports whether an open block on a VM follows the caller's reports.
func (p *planner) isCallersBlock(b *fsm.Block) bool {
	if p.FindsBlocks {
		return slices.Contains(p.State.BlocksOn(b.Target.VM), b)
	}
	if p.callersBlocks == nil {
		p.callersBlocks = make(map[*fsm.Block]bool, len(p.Blocks))
		for _, own := range p.Blocks {
			p.callersBlocks[own] = true
		}
	}
	return p.callersBlocks[b]
}
