package lookup

import (
	"slices"

	"github.com/palisade/palisade/fsm"
)

// VMsCalled returns the VMs whose id or name is line. ids and names say which of the two are compared. If several VMs have the name, those
// that exist now are preferred, see fsm.View.ResolveVM.
func VMsCalled(v *fsm.View, line string, ids, names bool) (vms []*fsm.VM) {
	if names {
		vms = slices.Collect(v.VMsNamed(line))
		for _, absent := range [][]fsm.VMState{{fsm.VMGone}, {fsm.VMDeclared, fsm.VMLost}} {
			isAbsent := func(vm *fsm.VM) bool { return slices.Contains(absent, vm.State) }
			if slices.ContainsFunc(vms, func(vm *fsm.VM) bool { return !isAbsent(vm) }) {
				vms = slices.DeleteFunc(vms, isAbsent)
			}
		}
	}
	// The id of a VM that was only declared can resolve to another VM with that name, also in the command that adds the block. Then it
	// does not count as an id.
	if vm, known := v.VM(line); known && ids {
		if resolved, _ := v.ResolveVM("", line); resolved == vm && !slices.Contains(vms, vm) {
			vms = append(vms, vm)
		}
	}
	return vms
}
