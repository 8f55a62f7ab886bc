package fsm

import (
	"cmp"
	"iter"
	"maps"
	"math"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm/internal/table"
)

// Impact is what a block on a target would cut off.
type Impact struct {
	VMs       []string // ids, sorted, at most 1,000 of them; protected VMs are left out
	CountVMs  int
	Nodes     []string // ids of the nodes on which those VMs run or arrive, sorted
	Addresses uint64   // number in the prefix or list, or declared for the VMs; for IPv6, the number of /64 networks
	// Guards are the protected prefixes that overlap the target. A block is either refused because of them, or leaves them out.
	Guards []ProtectedPrefix
	// Overlaps are active and pending blocks that also apply to the target or a part of it, at most 1,000.
	Overlaps []*Block
	// Holder is the customer to whom AddBlock.WhileHeld would bind the block, nil if that would be refused.
	Holder *Holder
}

const mostImpact = 1000 // highest number of VMs, blocks and protected prefixes in an Impact

// Impact returns what a block on the target would cut off. The target is as in AddBlock. The error is the refusal of a VM that is unknown
// or whose name is ambiguous. The cost grows with the number of VMs and blocks in the result.
func (v *View) Impact(t Target) (Impact, *Error) {
	if t.VM != "" && t.given() == 1 {
		vm, refused := v.ResolveVM("target.vm", t.VM)
		if refused != nil {
			return Impact{}, refused
		}
		t.VM = vm.ID
	}
	if t.IsIncoming() {
		return v.impactOnReceivers(t)
	}
	if t.List != "" {
		set, _ := table.Get(&v.contents, []byte(t.List))
		return v.ImpactOfList(t.List, set), nil
	}
	var overlaps []*Block
	if t.Prefix.IsValid() {
		overlaps = v.overlapping(t.Prefix)
	}
	i := v.impact(t, v.Targeted(t), overlaps)
	i.Guards = v.protectedIn(t)
	if t.Prefix.IsValid() {
		i.Addresses = addresses(t.Prefix)
		i.Holder, _ = v.soleHolder(t.Prefix)
	} else {
		for vm := range v.Targeted(t) {
			i.Addresses += vm.declared()
		}
	}
	return i, nil
}

// impactOnReceivers returns the VMs that a filter would protect. Only other blocks on the same traffic overlap with it.
func (v *View) impactOnReceivers(t Target) (Impact, *Error) {
	if t.ToVM != "" {
		vm, refused := v.ResolveVM("target.to_vm", t.ToVM)
		if refused != nil {
			return Impact{}, refused
		}
		t.ToVM = vm.ID
	}
	i := v.impact(t, v.Receivers(t), nil)
	i.Overlaps = slices.DeleteFunc(i.Overlaps, func(b *Block) bool { return !b.IsFilter() })
	return i, nil
}

// ImpactOfList returns what a block on the list would cut off if the list had this content.
func (v *View) ImpactOfList(name string, set PrefixSet) Impact {
	var overlaps []*Block
	for _, in := range []*table.Of[*Block]{&v.active, &v.pending} {
		for b := range table.All(in) {
			if b.Target.Prefix.IsValid() && len(overlaps) < mostImpact && set.Overlaps(b.Target.Prefix) {
				overlaps = append(overlaps, b)
			}
		}
	}
	i := v.impact(Target{List: name}, v.blockable(v.vmsListed(set)), overlaps)
	i.Addresses = set.Addresses(math.MaxUint64)
	i.Guards = v.protectedWhere(set.Overlaps)
	return i
}

// impact returns the VMs, nodes and overlapping blocks. more has overlapping blocks that the caller has found already.
func (v *View) impact(t Target, vms iter.Seq[*VM], more []*Block) (i Impact) {
	nodes := map[string]bool{}
	overlaps := map[string]*Block{}
	for vm := range vms {
		i.CountVMs++
		if len(i.VMs) < mostImpact {
			i.VMs = append(i.VMs, vm.ID)
		}
		for _, n := range []string{vm.Node, vm.Destination} {
			if n != "" {
				nodes[n] = true
			}
		}
		if len(overlaps) < mostImpact {
			for _, b := range v.ApplyingTo(vm) {
				overlaps[b.ID] = b
			}
		}
	}
	slices.Sort(i.VMs)
	i.Nodes = slices.Sorted(maps.Keys(nodes))
	for b := range v.OpenOn(t) {
		overlaps[b.ID] = b
	}
	for _, b := range more {
		overlaps[b.ID] = b
	}
	i.Overlaps = slices.SortedFunc(maps.Values(overlaps), func(a, b *Block) int { return cmp.Compare(blockNumber(a), blockNumber(b)) })
	i.Overlaps = i.Overlaps[:min(len(i.Overlaps), mostImpact)]
	return i
}

// overlapping returns the active and pending blocks on prefixes around or inside p, and on lists with an entry that overlaps p.
func (v *View) overlapping(p netip.Prefix) (list []*Block) {
	for _, all := range []iter.Seq[*Block]{overlapping(&v.active, &v.lengths, p), overlapping(&v.pending, &v.agreed, p)} {
		for b := range all {
			if list = append(list, b); len(list) >= mostImpact {
				break
			}
		}
	}
	for b := range v.OpenOnLists() {
		if v.reaches(b, p) {
			list = append(list, b)
		}
	}
	return list
}

// overlapping iterates over the blocks on prefixes around or inside p. lengths counts the prefixes in the table by their length.
func overlapping(in *table.Of[*Block], lengths *prefixLengths, p netip.Prefix) iter.Seq[*Block] {
	return func(yield func(*Block) bool) {
		for wide := range lengths.around(p) {
			if wide == p {
				continue // the blocks on p itself come with those inside it
			}
			for b := range table.Under(in, targetKey(Target{Prefix: wide})) {
				if !yield(b) {
					return
				}
			}
		}
		within(in, p)(yield)
	}
}

// protectedIn returns the protected prefixes that overlap with the target: with its prefix, or with the addresses of its VMs, including the
// VMs that are protected themselves.
func (v *View) protectedIn(t Target) []ProtectedPrefix {
	named := []netip.Prefix{t.Prefix}
	if !t.Prefix.IsValid() {
		for vm := range v.vmsIn(t) {
			named = append(named, vm.AllAddresses()...)
		}
	}
	return v.protectedWhere(func(g netip.Prefix) bool { return slices.ContainsFunc(named, g.Overlaps) })
}

func (v *View) protectedWhere(overlaps func(netip.Prefix) bool) (protected []ProtectedPrefix) {
	for _, g := range v.protectedSet().list {
		if overlaps(g.Prefix) && !slices.Contains(protected, g) && len(protected) < mostImpact {
			protected = append(protected, g)
		}
	}
	return protected
}
