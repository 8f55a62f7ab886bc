package fsm

import (
	"net/netip"
	"slices"
)

// RestrictionLevel is how much of a VM's traffic is blocked.
type RestrictionLevel string

// The levels of a restriction.
const (
	Unrestricted RestrictionLevel = "none"
	Restricted   RestrictionLevel = "partial" // some ports, one direction, a rate, or some of its addresses
	CutOff       RestrictionLevel = "full"    // nothing passes in either direction
)

// Restriction is the combined effect of all active blocks on a VM.
type Restriction struct {
	Level   RestrictionLevel
	Effects []Effect // one for each block that View.Holding returns; none for a protected VM
}

// Effect is the effect of one block on a VM.
type Effect struct {
	Block *Block
	// Addresses are the VM's addresses that the block applies to, nil if it applies to all packets of the VM.
	Addresses []netip.Prefix
}

// Restriction returns the effect of the active blocks on a VM. Protected addresses of the VM do not count, because kernels never block
// them. A protected VM is never restricted. Neither is a VM that is gone, but its Effects have the blocks that would apply if it came back.
func (v *View) Restriction(vm *VM) Restriction {
	r := Restriction{Level: Unrestricted}
	if _, guarded := v.guards.get(vmGuardKey(vm.ID)); guarded {
		return r
	}
	blocks := v.Holding(vm)
	if len(blocks) == 0 {
		return r
	}
	if vm.State == VMGone { // it has no packets
		for _, b := range blocks {
			r.Effects = append(r.Effects, Effect{Block: b})
		}
		return r
	}
	r.Level = Restricted
	free := v.freeAddresses(vm)
	type stopped struct{ in, out bool }
	var whole stopped
	single := make([]stopped, len(free))
	for _, b := range blocks {
		e := Effect{Block: b, Addresses: v.treated(vm, free, b)}
		r.Effects = append(r.Effects, e)
		if !b.Kind.CutsOff() {
			continue
		}
		in, out := b.Direction != Out, b.Direction != In
		if e.Addresses == nil {
			whole.in, whole.out = whole.in || in, whole.out || out
			continue
		}
		for i, p := range free {
			if slices.Contains(e.Addresses, p) {
				single[i].in, single[i].out = single[i].in || in, single[i].out || out
			}
		}
	}
	open := slices.ContainsFunc(single, func(s stopped) bool { return !s.in && !whole.in || !s.out && !whole.out })
	if whole.in && whole.out || len(free) > 0 && !open {
		r.Level = CutOff
	}
	return r
}

// treated returns the VM's addresses that a block covers completely, nil if it covers all packets of the VM.
func (v *View) treated(vm *VM, free []netip.Prefix, b *Block) []netip.Prefix {
	within := func(covers func(netip.Prefix) bool) []netip.Prefix {
		return append([]netip.Prefix{}, slices.DeleteFunc(slices.Clone(free), func(p netip.Prefix) bool { return !covers(p) })...)
	}
	switch t := b.Target; {
	case t.VM == vm.ID, t.Account != "" && t.Account == vm.Owner:
		return nil
	case t.Prefix.IsValid():
		return within(func(p netip.Prefix) bool { return t.Prefix.Bits() <= p.Bits() && t.Prefix.Contains(p.Addr()) })
	case t.List != "":
		set, _ := v.contents.get([]byte(t.List))
		return within(func(p netip.Prefix) bool { _, ok := set.Covering(p); return ok })
	}
	var shared []netip.Prefix // the dropped addresses of the blocked VMs that share one with this VM
	for other := range v.sharing(vm, free) {
		if other.ID != b.Target.VM && (b.Target.Account == "" || other.Owner != b.Target.Account) {
			continue
		}
		if sameHardware(vm, other) {
			return nil // the kernel drops the shared hardware address, and with it all packets of both VMs
		}
		shared = append(shared, v.droppedOn(other, vm.Node)...)
	}
	return within(func(p netip.Prefix) bool {
		return slices.ContainsFunc(shared, func(s netip.Prefix) bool { return s.Bits() <= p.Bits() && s.Contains(p.Addr()) })
	})
}
