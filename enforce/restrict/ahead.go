package restrict

import (
	"maps"
	"slices"

	"github.com/palisade/palisade/fsm"
)

// ahead follows the blocks of a restriction with Definition.Precedes, so that a round need not read all blocks of the fleet.
type ahead struct {
	targets map[string]fsm.Target // of the open blocks that the restriction enforces, by block; nil until the state was read
	matches map[string][]NICMatch // of the VMs in State.Elsewhere, as of the last round
}

// follow updates the targets. It must be called with every change.
func (a *ahead) follow(c *Change, enforces func(*fsm.Block) bool) {
	note := func(b *fsm.Block) {
		if b.State.Over() {
			delete(a.targets, b.ID)
		} else if enforces(b) {
			a.targets[b.ID] = b.Target.Receiver()
		}
	}
	if c.Reset || a.targets == nil {
		a.targets = map[string]fsm.Target{}
		for b := range c.View.Blocks("") {
			note(b)
		}
		return
	}
	for _, e := range c.Events {
		if e.Block != nil {
			note(e.Block)
		}
	}
}

// find returns the targeted VMs that are not this node's, in the order of their ids, and notes their NICs.
func (a *ahead) find(s *State, ofThisNode func(id string) bool) (elsewhere []*fsm.VM) {
	vms := map[string]*fsm.VM{}
	for _, t := range a.targets {
		if t.Account != "" {
			for vm := range s.View.VMsOf(t.Account) {
				vms[vm.ID] = vm
			}
		} else if vm, known := s.View.VM(t.VM); known {
			vms[vm.ID] = vm
		}
	}
	maps.DeleteFunc(vms, func(id string, _ *fsm.VM) bool { return ofThisNode(id) })
	h := hostOf(s, nil)
	a.matches = make(map[string][]NICMatch, len(vms))
	for _, id := range slices.Sorted(maps.Keys(vms)) {
		elsewhere, a.matches[id] = append(elsewhere, vms[id]), h.matchesAhead(vms[id])
	}
	return elsewhere
}

// outdatedBy reports whether the rules for VMs on other nodes (State.Elsewhere) must be planned again after a VM has changed. That is so if
// the VM begins or ceases to need such rules, or if its interfaces have changed.
func (a *ahead) outdatedBy(view *fsm.View, changed *fsm.VM, enforces func(*fsm.Block) bool) bool {
	if len(a.targets) == 0 {
		return false
	}
	if _, found := a.matches[changed.ID]; found {
		return true
	}
	for _, t := range []fsm.Target{{VM: changed.ID}, {Account: changed.Owner}, {ToVM: changed.ID}, {ToAccount: changed.Owner}} {
		if slices.ContainsFunc(slices.Collect(view.OpenOn(t)), enforces) {
			return true
		}
	}
	return false
}

// matchesChanged reports whether another VM or a node has taken or released an address by which a VM elsewhere is recognized.
func (a *ahead) matchesChanged(s *State) bool {
	if len(a.matches) == 0 {
		return false
	}
	h := hostOf(s, nil)
	for id, matches := range a.matches {
		if vm, known := s.View.VM(id); !known || !slices.Equal(matches, h.matchesAhead(vm)) {
			return true
		}
	}
	return false
}

// matchesAhead returns the matches by which this node would recognize a VM of another node before the hypervisor has reported it.
func (h *host) matchesAhead(vm *fsm.VM) (matches []NICMatch) {
	for _, n := range vm.NICs {
		if !fsm.FixedTap(n.Tap) && n.Tap != Venet { // the name means something only on the VM's node
			n.Tap = ""
		}
		matches = append(matches, h.matchesAtBoot(vm, n)...)
	}
	return matches
}
