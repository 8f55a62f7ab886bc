package successor

import (
	"cmp"
	"maps"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/retention"
)

// heir returns the new VM that has most likely replaced one that is gone, and what both have in common. It returns nil if there is
// none. New VMs that lack nothing do not count.
func (p *planner) heir(gone *fsm.VM, f former) (*fsm.VM, []string) {
	if p.heirs == nil {
		p.heirs = map[trait][]*fsm.VM{}
		for id := range p.arrived {
			if vm, known := p.view.VM(id); known && isThere(vm) {
				for _, t := range traitsOf(vm) {
					p.heirs[t] = append(p.heirs[t], vm)
				}
			}
		}
	}
	same := map[*fsm.VM][]string{}
	for _, t := range p.traitsOfGone(gone, f) {
		for _, vm := range p.heirs[t] {
			if !slices.Contains(same[vm], t.kind) {
				same[vm] = append(same[vm], t.kind)
			}
		}
	}
	maps.DeleteFunc(same, func(vm *fsm.VM, kinds []string) bool {
		return !p.plausible(gone, vm, kinds) || !p.matters(gone, vm) || p.unrelated(gone, vm, kinds)
	})
	if len(same) == 0 {
		return nil, nil
	}
	follows := func(vm *fsm.VM) int {
		if p.escapes(gone, vm, same[vm]) || p.restored(gone, vm, same[vm]) {
			return len(p.follow) + 1
		}
		return len(slices.DeleteFunc(slices.Clone(same[vm]), func(kind string) bool { return !slices.Contains(p.follow, kind) }))
	}
	best := slices.MinFunc(slices.Collect(maps.Keys(same)), func(a, b *fsm.VM) int {
		return cmp.Or(follows(b)-follows(a), len(same[b])-len(same[a]), p.arrived[a.ID].Compare(p.arrived[b.ID]), cmp.Compare(a.ID, b.ID))
	})
	return best, same[best]
}

// hasCloserCandidate reports whether a new VM has more in common with a gone one than the VM about which staff are being asked.
func (p *planner) hasCloserCandidate(gone *fsm.VM, f former) bool {
	if f.Gone.IsZero() || f.Service != "" || f.Why != "" {
		return false
	}
	vm, same := p.heir(gone, f)
	return vm != nil && vm.ID != f.VM && len(same) > len(f.Same)
}

// traitsOfGone leaves out private addresses, because other customers have the same ones.
func (p *planner) traitsOfGone(gone *fsm.VM, f former) []trait {
	return traits(gone.Name, f.MACs, slices.DeleteFunc(slices.Concat(f.Addresses, gone.Declared), p.view.Private))
}

func (p *planner) followsBySetting(same []string) bool {
	return slices.ContainsFunc(same, func(kind string) bool { return slices.Contains(p.follow, kind) })
}

// unrelated reports whether a new VM is another customer's. same is what both VMs have in common.
func (p *planner) unrelated(gone, vm *fsm.VM, same []string) bool {
	if otherCustomer(p.view, gone, vm) {
		return true
	}
	passedToAnother := slices.ContainsFunc(shared.PossiblePredecessors(p.view, vm.ID), func(id string) bool {
		between, known := p.view.VM(id) // it has had the name or address in the meantime
		return known && between.GoneAt.After(gone.GoneAt) && otherCustomer(p.view, gone, between)
	})
	return (passedToAnother || otherClient(p.view, gone, vm)) && !p.escapes(gone, vm, same) && !p.restored(gone, vm, same)
}

// plausible reports whether two VMs have enough in common for a question. Names and addresses pass to other customers all the time.
func (p *planner) plausible(gone, vm *fsm.VM, same []string) bool {
	settings := p.view.Settings()
	switch {
	case p.now.Sub(p.arrived[vm.ID]) >= lapseAfter:
		return false
	case gone.OriginalID == vm.ID && !p.arrived[vm.ID].After(gone.ArchivedAt): // they were just found to differ
		return false
	case gone.Archived() && p.now.Sub(gone.GoneAt) > settings.KeepsGoneVMs():
		return p.restored(gone, vm, same)
	case slices.Equal(same, []string{byAddress}):
		return retention.Blocked(p.view, gone) || slices.Contains(p.follow, byAddress)
	}
	return true
}
