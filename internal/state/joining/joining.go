// Package joining finds the blocks that hit the running VMs of a joining node by surprise. Such a block was made before the fleet knew the
// VM, so it may be meant for somebody else, such as the account with the same number on another platform.
package joining

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/causes"
)

// VM is a running VM as its hypervisor reports it.
type VM struct {
	ID        string         `json:"id"`
	Name      string         `json:"name,omitempty"`
	Owner     string         `json:"owner,omitempty"`
	MACs      []fsm.MAC      `json:"macs,omitempty"`
	Addresses []netip.Prefix `json:"addresses,omitempty"`
}

// Of describes a VM. Only its id, name, owner, NICs and assignments count.
func Of(vm *fsm.VM) VM {
	return VM{ID: vm.ID, Name: vm.Name, Owner: vm.Owner, MACs: vm.MACs(), Addresses: vm.AllAddresses()}
}

// known returns the fleet's record of the machine. A VM with the same id and other NICs is another machine.
func (vm VM) known(view *fsm.View) (*fsm.VM, bool) {
	known, ok := view.VM(vm.ID)
	if !ok {
		return nil, false
	}
	macs := append(known.MACs(), known.LastMACs...)
	return known, len(macs) == 0 || slices.ContainsFunc(vm.MACs, func(m fsm.MAC) bool { return slices.Contains(macs, m) })
}

// registered returns the VM as the fleet will have it, and its present record; nil if there is none.
func (vm VM) registered(view *fsm.View) (next, before *fsm.VM) {
	known, ok := vm.known(view)
	if !ok {
		const noID = "\x01" // a join picks another prefix for a taken id, or feature/successor asks about it
		return &fsm.VM{ID: noID, State: fsm.VMRunning, Owner: vm.Owner, Declared: vm.Addresses}, nil
	}
	next = new(*known)
	next.State, next.Owner, next.Declared = fsm.VMRunning, cmp.Or(vm.Owner, known.Owner), slices.Concat(known.Declared, vm.Addresses)
	return next, known
}

func blocksOn(view *fsm.View, vm *fsm.VM) (blocks []*fsm.Block) {
	if vm == nil {
		return nil
	}
	for _, e := range view.Restriction(vm).Effects {
		blocks = append(blocks, e.Block)
	}
	return append(blocks, view.Planned(fsm.Target{VM: vm.ID}, []*fsm.VM{vm})...)
}

// Surprises returns the active and pending blocks that will apply to a VM, and do not apply to what the fleet knows of it.
func Surprises(view *fsm.View, vm VM) []*fsm.Block {
	next, before := vm.registered(view)
	meant := blocksOn(view, before)
	return slices.DeleteFunc(blocksOn(view, next), func(b *fsm.Block) bool { return slices.Contains(meant, b) })
}

// Effect says what a block does, as in "cut off by block b5 on account 7 (unpaid)".
func Effect(b *fsm.Block) string {
	how := "restricted"
	if b.CutsOff() && b.ActsOn(fsm.Both) {
		how = "cut off"
	} else if b.Protects() {
		how = "protected"
	}
	if b.State == fsm.BlockPending {
		how += " later"
	}
	return fmt.Sprintf("%s by block %s on %s (%s)", how, b.ID, b.Target, b.Reason)
}

// Preview has the names of VMs by what joining will do to them. A key continues "they will be".
type Preview map[string][]string

// PreviewOf has the Surprises. For VMs that have never run in the fleet, it also has the blocks on all VMs. And it names VMs that escape a
// block of their account, because their hypervisor names another owner.
func PreviewOf(view *fsm.View, vms []VM) Preview {
	p := Preview{}
	for _, vm := range vms {
		add := func(effect string) { p[effect] = append(p[effect], cmp.Or(vm.Name, vm.ID)) }
		for _, b := range Surprises(view, vm) {
			add(Effect(b))
		}
		next, before := vm.registered(view)
		if before != nil && before.State != fsm.VMDeclared {
			continue
		}
		for _, c := range causes.OnAll(view, []*fsm.VM{next}) {
			add(Effect(c.Block))
		}
		if before != nil && before.Owner != "" && before.Owner != next.Owner {
			add(fmt.Sprintf("moved from account %s to %s, which the hypervisor names", before.Owner, next.Owner))
		}
	}
	return p
}
