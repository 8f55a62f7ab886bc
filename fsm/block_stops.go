package fsm

import (
	"net/netip"
	"slices"
	"sync"

	"github.com/palisade/palisade/fsm/internal/table"
)

// Role says how a block comes to stop packets of a VM, an account or an address, which is called its subject here.
type Role uint8

// The roles.
const (
	RoleTarget   Role = iota // the block is on the subject, on its account or on one of its addresses; see Restriction
	RoleAnyVM                // the block restricts all VMs, and a VM of the subject is not exempt
	RoleReceiver             // a filter keeps others away from a VM of the subject
	RoleSender               // a filter names an address of the subject, and keeps it away from some VMs
)

// Stop is an active block that stops packets of a subject.
type Stop struct {
	Block *Block
	Role  Role
}

// Stopping returns the active blocks of all shapes that stop some packets of a VM, an account, an address or a network, in the given roles
// and their order. Match tells which of them act on one packet. A filter that allows only some senders stops nearly every address, so it
// counts only for its receivers.
//
// The cost grows with the subject's VMs, and for RoleSender with its addresses times the fleet's filters.
func (v *View) Stopping(subject Target, roles ...Role) (stops []Stop) {
	vms := sync.OnceValue(func() []*VM {
		return slices.DeleteFunc(slices.Collect(v.vmsIn(subject)), func(vm *VM) bool { return vm.State == VMGone && subject.VM == "" })
	})
	for _, role := range roles {
		var blocks []*Block
		switch role {
		case RoleTarget:
			r, _, known := v.RestrictionOf(subject, nil)
			for _, e := range r.Effects {
				blocks = append(blocks, e.Block)
			}
			if !known && subject.Prefix.IsValid() {
				blocks = v.activeWithin(subject.Prefix, vms())
			}
		case RoleAnyVM:
			spares := func(b *Block) bool { return b.State != BlockActive || len(v.BoundBy(b, vms())) == 0 }
			blocks = slices.DeleteFunc(v.RestrictingAllVMs(), spares)
		case RoleReceiver:
			blocks = v.activeFiltersOf(vms())
		case RoleSender:
			blocks = v.keepingOut(subject)
		}
		for _, b := range blocks {
			stops = append(stops, Stop{b, role})
		}
	}
	return stops
}

// activeWithin returns the active blocks that apply to a part of a network, or to one of its VMs.
func (v *View) activeWithin(network netip.Prefix, vms []*VM) []*Block {
	blocks := slices.AppendSeq(v.OpenOnAddresses(network), table.Under(&v.active, listBlocksKey()))
	blocks = slices.DeleteFunc(blocks, func(b *Block) bool { return b.State != BlockActive || !v.reaches(b, network) })
	for _, vm := range vms {
		v.activeOnVM(vm, func(b *Block) bool { blocks = append(blocks, b); return true })
	}
	return byCreation(blocks)
}

// BoundBy returns those of the VMs that are neither protected nor exempt from a block that restricts all VMs.
func (v *View) BoundBy(b *Block, vms []*VM) []*VM {
	return slices.DeleteFunc(slices.Clone(vms), func(vm *VM) bool {
		_, protected := v.ProtectedVMs()[vm.ID]
		return protected || slices.ContainsFunc(v.ExemptionsOf(vm), func(e *Exemption) bool { return e.OpensAllOf(b) })
	})
}

func (v *View) activeFiltersOf(vms []*VM) (filters []*Block) {
	for _, vm := range vms {
		for _, b := range v.FiltersOf(vm) {
			if b.State == BlockActive && !v.SparedFrom(b, vm) {
				filters = append(filters, b)
			}
		}
	}
	return byCreation(filters)
}

// keepingOut returns the active filters that name an address of a subject, and drop its packets to a VM.
func (v *View) keepingOut(subject Target) (filters []*Block) {
	var vms []*VM
	if !subject.Prefix.IsValid() {
		vms = slices.Collect(v.vmsIn(subject))
	}
	for b := range v.Filters() {
		if b.State != BlockActive || !b.KeepsOutSenders() {
			continue
		}
		named := subject.Prefix.IsValid() && v.dropsSender(b, subject.Prefix)
		if (named || slices.ContainsFunc(vms, func(vm *VM) bool { return v.KeepsOutVM(b, vm) })) && v.hasReceiver(b) {
			filters = append(filters, b)
		}
	}
	return byCreation(filters)
}

// dropsSender reports whether a filter with From names a part of a prefix that is neither protected nor exempt.
func (v *View) dropsSender(filter *Block, p netip.Prefix) bool {
	named := func(part netip.Prefix) bool { return v.hasSender(filter.From, part) }
	if !named(p) {
		return false
	}
	_, protected := v.protectedSet().all.around(p)
	return !protected && slices.ContainsFunc(filter.WithoutExceptions(p), named)
}

// KeepsOutVM reports whether a filter drops the packets of a VM while it is active.
func (v *View) KeepsOutVM(filter *Block, vm *VM) bool {
	return slices.ContainsFunc(vm.AllAddresses(), func(p netip.Prefix) bool {
		return v.dropsSender(filter, p) && v.MayReach(vm, p, filter.Target)
	})
}

// MayReach reports whether packets of a VM can arrive at the target of a filter with one of the VM's addresses as their source.
//
// The state does not know which VMs share a private network. So a private address reaches the VMs of the same customer, and those on the
// same node, whose NAT they may share. It does not reach the latter if another VM of that node or of their customer has it too.
func (v *View) MayReach(vm *VM, address netip.Prefix, to Target) bool {
	if to.AllVMs || !v.Private(address) {
		return true
	}
	for receiver := range v.vmsIn(to.Receiver()) {
		nearer := func(other *VM) bool {
			return other.ID != vm.ID && other.State != VMGone && (other.Node == receiver.Node || other.Owner == receiver.Owner)
		}
		sameNode := vm.Node != "" && vm.Node == receiver.Node
		if receiver.Owner == vm.Owner || sameNode && !slices.ContainsFunc(slices.Collect(v.VMsWithin(address)), nearer) {
			return true
		}
	}
	return false
}

func (v *View) hasReceiver(filter *Block) bool {
	for range v.Receivers(filter.Target) {
		return true
	}
	return filter.Target.AllVMs
}
