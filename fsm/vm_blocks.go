package fsm

import (
	"cmp"
	"iter"
	"net/netip"
	"slices"
	"sync"

	"go4.org/netipx"

	"github.com/palisade/palisade/fsm/internal/table"
)

// ApplyingTo returns the active blocks that drop packets of the VM, in the order of their creation. These are the blocks on the VM, on its
// account, and on a list or prefix that overlaps one of its addresses. Blocks on another VM or its account count, too, if the two VMs share
// an address that is dropped on this VM's node (see Exclusive). Protected addresses are ignored.
//
// The cost depends on the VM's addresses and the prefix lengths in use, not on the number of blocks.
func (v *View) ApplyingTo(vm *VM) []*Block {
	var blocks []*Block
	collect := func(b *Block) bool { blocks = append(blocks, b); return true }
	all := v.freeAddresses(vm)
	v.activeOnVM(vm, collect)
	for other := range v.sharing(vm, all) {
		var on []*Block
		v.activeOnVM(other, func(b *Block) bool { on = append(on, b); return true })
		if len(on) > 0 && v.cuts(other, vm, all) {
			blocks = append(blocks, on...)
		}
	}
	for b := range table.Under(&v.active, listBlocksKey()) {
		if v.reaches(b, all...) {
			blocks = append(blocks, b)
		}
	}
	seen := make(map[netip.Prefix]bool)
	for _, p := range all {
		for wide := range v.lengths.around(p) {
			if !seen[wide] {
				seen[wide] = true
				table.Under(&v.active, targetKey(Target{Prefix: wide}))(collect)
			}
		}
		if !p.IsSingleIP() {
			within(&v.active, p)(collect)
		}
	}
	blocks = slices.DeleteFunc(blocks, func(b *Block) bool { return b.Override != nil && b.Target.Prefix.IsValid() && !v.reaches(b, all...) })
	slices.SortFunc(blocks, func(a, b *Block) int { return cmp.Compare(blockNumber(a), blockNumber(b)) })
	return slices.Compact(blocks)
}

// activeOnVM iterates over the active blocks on the VM itself and on its account.
func (s *state) activeOnVM(vm *VM, yield func(*Block) bool) {
	table.Under(&s.active, targetKey(Target{VM: vm.ID}))(yield)
	if vm.Owner != "" {
		table.Under(&s.active, targetKey(Target{Account: vm.Owner}))(func(b *Block) bool { return b.Excepts(Target{VM: vm.ID}) || yield(b) })
	}
}

// Sharing iterates over the other VMs that share an address with the VM, each once, if a block on one of the two also cuts off the other.
func (v *View) Sharing(vm *VM) iter.Seq[*VM] {
	return func(yield func(*VM) bool) {
		free := v.freeAddresses(vm)
		for other := range v.sharing(vm, free) {
			if (v.cuts(other, vm, free) || v.cuts(vm, other, v.freeAddresses(other))) && !yield(other) {
				return
			}
		}
	}
}

// Identified reports whether the VM has an address, hardware address, interface or device to recognize its packets by. Without one it
// can't be blocked. A block never matches a reported address.
func (vm *VM) Identified() bool {
	return len(vm.WithoutReported().AllAddresses()) > 0 || len(vm.Devices) > 0 ||
		slices.ContainsFunc(vm.NICs, func(n NIC) bool { return n.Tap != "" || n.MAC != MAC{} })
}

// CutWith iterates over the other VMs that a block on the VM also cuts off, because they have one of its addresses, each once.
func (v *View) CutWith(vm *VM) iter.Seq[*VM] {
	return func(yield func(*VM) bool) {
		for other := range v.sharing(vm, vm.AllAddresses()) {
			if v.cuts(vm, other, v.freeAddresses(other)) && !yield(other) {
				return
			}
		}
	}
}

// sharing iterates over the other VMs that have an address of the VM, each once. free are the VM's addresses that are not protected.
func (s *state) sharing(vm *VM, free []netip.Prefix) iter.Seq[*VM] {
	return func(yield func(*VM) bool) {
		var seen map[string]bool
		once := func(other *VM) bool {
			if other.ID == vm.ID || seen[other.ID] {
				return true
			}
			if seen == nil {
				seen = map[string]bool{}
			}
			seen[other.ID] = true
			return yield(other)
		}
		for _, p := range free {
			for other := range s.VMsWithin(p) {
				if !once(other) {
					return
				}
			}
		}
	}
}

// freeAddresses returns the VM's addresses that are not protected. Blocks on prefixes and lists drop only these.
func (s *state) freeAddresses(vm *VM) []netip.Prefix {
	return slices.DeleteFunc(vm.AllAddresses(), func(p netip.Prefix) bool {
		_, protected := s.protectedSet().all.around(p)
		return protected
	})
}

// BlockCounts returns the number of active blocks that ApplyingTo would return for each VM; VMs without any are absent. It walks the
// active blocks once, which is faster than calling ApplyingTo for many VMs.
func (v *View) BlockCounts() map[string]int {
	counts := map[string]int{}
	ours := sync.OnceValue(v.addressesOfVMs)
	for b := range table.All(&v.active) {
		if p := b.Target.Prefix; p.IsSingleIP() && !ours().Contains(p.Addr()) { // most blocks are bans of strangers
			continue
		}
		affected := map[string]bool{}
		for vm := range v.vmsIn(b.Target) {
			if b.Excepts(Target{VM: vm.ID}) {
				continue
			}
			if b.Target.VM != "" || b.Target.Account != "" {
				affected[vm.ID] = true
				for other := range v.CutWith(vm) {
					affected[other.ID] = true
				}
			} else if v.reaches(b, v.freeAddresses(vm)...) {
				affected[vm.ID] = true
			}
		}
		for id := range affected {
			counts[id]++
		}
	}
	return counts
}

// addressesOfVMs returns the addresses for which VMsWithin finds a VM.
func (s *state) addressesOfVMs() *netipx.IPSet {
	var all netipx.IPSetBuilder
	for at := range table.All(&s.addresses) {
		all.AddPrefix(at.prefix)
	}
	set, _ := all.IPSet() // the prefixes are valid
	return set
}
