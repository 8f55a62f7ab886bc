package response

import (
	"cmp"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/retention"
)

// machineOf returns the id of the VM to which an incident applies now. Only a case follows its VM to another id. sold is true if the VM's
// present customer is not to blame.
func machineOf(view *fsm.View, found *incident.Incident) (id string, sold bool) {
	vm, known := view.VM(found.VM)
	if !known {
		return found.VM, false
	}
	if found.Case == nil {
		return found.VM, found.Began.Before(vm.IDReusedAt) && found.Owner != vm.Owner
	}
	if vm = retention.MachineOf(view, found); vm == nil {
		return found.VM, true
	}
	return vm.ID, false
}

// followMachine moves a response to the new id of its VM, so that deadlines and accepted proposals do not start over. The succession has
// copied the blocks already. The response takes these copies over, and lifts the originals.
func followMachine(view *fsm.View, a Response, vm string) decision {
	var ops []fsm.Op
	there := slices.Collect(view.OpenOn(fsm.Target{VM: vm}))
	blocks := a.Blocks
	a.VM, a.Blocks = vm, nil
	for _, id := range blocks {
		b, known := view.Block(id)
		if !known || b.State.Over() || b.Target.VM == vm {
			a.Blocks = append(a.Blocks, id)
			continue
		}
		ops = append(ops, fsm.LiftBlock{ID: id, IfRevision: b.Revision})
		i := slices.IndexFunc(there, func(c *fsm.Block) bool { return c.Original == cmp.Or(b.Original, b.ID) })
		if i < 0 {
			if a.State == stateActing {
				a.State = stateOver // worker.round begins a new response
			}
			continue
		}
		a.Blocks = append(a.Blocks, there[i].ID)
		if !there[i].EndsAt.Equal(b.EndsAt) { // the original was renewed after it had been copied
			ops = append(ops, fsm.PatchBlock{ID: there[i].ID, EndsAt: new(b.EndsAt), IfRevision: there[i].Revision})
		}
	}
	return decision{response: &a, ops: ops}
}
