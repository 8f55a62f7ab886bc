package guests

import (
	"fmt"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/state/harm"
	"github.com/palisade/palisade/internal/state/joining"
)

// withJoinHarm adds to the ops of a node's first report those that record which of its running VMs are blocked by surprise. They share a
// log entry with the VMs, so that a crash can't lose them. The caller holds mu.
func (o *Observer) withJoinHarm(view *fsm.View, ops []fsm.Op) []fsm.Op {
	if o.introduced {
		return ops
	}
	for range view.VMsOn(o.node) { // an earlier agent has made the first report
		return ops
	}
	var harms []harm.Harm
	for _, vm := range Running(o.vms) {
		target := fsm.Target{VM: vm.ID}
		for _, b := range joining.Surprises(view, vm) {
			h := harm.Harm{
				Target: target, Block: b.ID, Command: "palisade unblock " + harm.TargetArguments(target) + " --from " + b.ID,
				Text: fmt.Sprintf("is %s, which was made before %s brought the VM into the fleet", joining.Effect(b), o.node),
			}
			if b.Target.VM != "" { // that VM has the same address
				h.Command = "palisade explain " + harm.TargetArguments(target)
			}
			harms = append(harms, h)
		}
	}
	if len(harms) == 0 {
		return ops
	}
	return append(ops, harm.Ops(view.After(fsm.Command{Actor: "node:" + o.node, Op: fsm.Batch{Ops: ops}}), harms...)...)
}

// Running describes those VMs of a report that run.
func Running(vms []inventory.VM) (running []joining.VM) {
	for _, vm := range vms {
		if vm.Phase == fsm.PhaseRunning {
			running = append(running, joining.Of(&fsm.VM{ID: vm.ID, Name: vm.Name, Owner: vm.Owner, NICs: vm.NICs, Assignments: vm.Assignments}))
		}
	}
	return running
}
