package enforcing

import (
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/vmdevice"
)

// openNICs returns which interface of a blocked VM on this node still passes packets, and why; "" if none does. here has the VMs on this
// node, loose the interfaces on which nothing can be enforced.
func openNICs(v *fsm.View, b *fsm.Block, here iter.Seq2[string, []fsm.NIC], loose map[string]error) string {
	for id, nics := range here {
		for _, n := range nics {
			if n.Enforceable() && loose[n.Tap] == nil {
				continue
			}
			vm, ok := v.VM(id)
			if !ok || !slices.ContainsFunc(v.ApplyingTo(vm), func(active *fsm.Block) bool { return active.ID == b.ID }) {
				break
			}
			if err := loose[n.Tap]; err != nil {
				return fmt.Sprintf("VM %s: interface %s: %v", id, n.Tap, err)
			}
			return fmt.Sprintf("VM %s: its interface %v is on a network (%s) that this node can't enforce", id, n.MAC, n.Network)
		}
	}
	return ""
}

// openDevices returns which other device of a VM on this node lets traffic past a block, and why; "" if none does.
func openDevices(v *fsm.View, b *fsm.Block, l enforce.Local) string {
	if l.Devices.Len() == 0 { // as on most nodes; this runs for each row of a list of blocks
		return ""
	}
	for id, devices := range l.Devices.All() {
		vm, known := v.VM(id)
		if !known || b.Target.VM != "" && b.Target.VM != id {
			continue
		}
		if why := vmdevice.Bypass(devices, b); why != "" && appliesTo(v, b, vm) {
			return fmt.Sprintf("VM %s: %s", id, why)
		}
	}
	return ""
}

// appliesTo reports whether a block is meant to stop some of a VM's traffic now.
func appliesTo(v *fsm.View, b *fsm.Block, vm *fsm.VM) bool {
	isBlock := func(other *fsm.Block) bool { return other.ID == b.ID }
	if b.Target.IsIncoming() {
		return b.State == fsm.BlockActive && slices.ContainsFunc(v.FiltersOf(vm), isBlock)
	}
	_, protected := v.ProtectedVMs()[vm.ID]
	return !protected && slices.ContainsFunc(v.ApplyingTo(vm), isBlock)
}

// unidentified returns why a block can't be in force on this node: it is on a local VM without a known interface or address. Otherwise it
// returns "".
func unidentified(v *fsm.View, b *fsm.Block, node string) string {
	vm, ok := v.VM(b.Target.Receiver().VM)
	if !ok || b.State != fsm.BlockActive || vm.Node != node || vm.Identified() || vm.State != fsm.VMRunning && vm.State != fsm.VMMigrating {
		return ""
	}
	return fmt.Sprintf("VM %s: no interface and no address of it is known", vm.ID)
}

// keptNIC returns which interface of a VM on this node is still cut off although the block is over, "" if none is. kept has the interfaces
// that the kernel drops without a block. Before the hypervisor's first report, only the replicated state says which VM they belong to.
func keptNIC(v *fsm.View, b *fsm.Block, node string, kept map[string]bool) string {
	if len(kept) == 0 {
		return ""
	}
	vms := v.VMsOf(b.Target.Account)
	if vm, ok := v.VM(b.Target.VM); ok {
		vms = slices.Values([]*fsm.VM{vm})
	}
	for vm := range vms {
		if !b.State.Over() && !b.Paused() && !b.Excepts(fsm.Target{VM: vm.ID}) {
			continue
		}
		for _, n := range vm.NICs {
			if vm.Node == node && kept[n.Tap] {
				return fmt.Sprintf("VM %s: interface %s is still dropped; this node does not know yet which VM it belongs to", vm.ID, n.Tap)
			}
		}
	}
	return ""
}

// unlisted returns which VM or interface on this node passes packets that lists should drop, "" if none does. devicesSet is true once the
// kernel knows which interfaces need rules of their own. Before that, lists have no effect on such interfaces. loose has the other
// interfaces on which lists have no effect.
func unlisted(here iter.Seq2[string, []fsm.NIC], devicesSet bool, loose map[string]error) string {
	first, why, n := "", "", 0
	for id, nics := range here {
		open := ""
		for _, nic := range nics {
			switch err := loose[nic.Tap]; {
			case err != nil:
				open = fmt.Sprintf("interface %s: %v", nic.Tap, err)
			case !nic.Enforceable(), !devicesSet && nic.OnDevice():
				open = fmt.Sprintf("lists can't be enforced on its network (%s)", nic.Network)
			}
		}
		if open == "" {
			continue
		}
		if n++; first == "" || id < first {
			first, why = id, open
		}
	}
	switch {
	case n == 1:
		return fmt.Sprintf("VM %s: %s", first, why)
	case n > 1:
		return fmt.Sprintf("VM %s: %s; lists can't be enforced for %d other VMs here either", first, why, n-1)
	}
	for _, name := range slices.Sorted(maps.Keys(loose)) {
		return fmt.Sprintf("interface %s: %v", name, loose[name])
	}
	return ""
}
