package fsm

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm/internal/table"
)

// standIn is the id of a VM that stands for an account or an address without VMs. No real VM can have it.
const standIn = "\x01"

// RestrictionOf returns the restriction of a VM, an account or an address once some blocks are lifted, and the VMs that it is about. An
// account is cut off if all of its VMs are. ok is false for other targets, and for a VM that is not known.
func (v *View) RestrictionOf(t Target, lifted []*Block) (r Restriction, vms []*VM, ok bool) {
	exists := func(vm *VM) bool { return vm.State != VMGone }
	var parts []Restriction
	switch {
	case t.VM != "":
		vm, known := v.VM(t.VM)
		if !known {
			return r, nil, false
		}
		return v.RestrictionAfter(vm, lifted), []*VM{vm}, true
	case t.Account != "":
		for vm := range v.VMsOf(t.Account) {
			if exists(vm) {
				vms, parts = append(vms, vm), append(parts, v.RestrictionAfter(vm, lifted).withinAccount(t.Account))
			}
		}
		if len(vms) == 0 { // an account without VMs may still have apps
			parts = append(parts, v.RestrictionAfter(&VM{ID: standIn, Owner: t.Account}, lifted))
		}
	case t.Prefix.IsSingleIP():
		for vm := range v.VMsWithin(t.Prefix) {
			if exists(vm) {
				vms, parts = append(vms, vm), append(parts, v.atAddress(v.RestrictionAfter(vm, lifted), t.Prefix))
			}
		}
		if len(vms) == 0 {
			parts = append(parts, v.atAddress(v.RestrictionAfter(&VM{ID: standIn, Declared: []netip.Prefix{t.Prefix}}, lifted), t.Prefix))
		}
	default:
		return r, nil, false
	}
	return combined(parts), vms, true
}

// withinAccount limits the effects of blocks that are not on the account to this VM's addresses, because they need not apply to the
// account's other VMs.
func (r Restriction) withinAccount(account string) Restriction {
	for i, e := range r.Effects {
		if e.Addresses == nil && (e.Block.Target.Account != account || len(e.Block.Exceptions()) > 0) {
			r.Effects[i].Addresses = append([]netip.Prefix{}, r.free...)
		}
	}
	return r
}

// atAddress returns the part of a VM's restriction that applies to one of its addresses.
func (v *View) atAddress(r Restriction, address netip.Prefix) Restriction {
	has := func(p netip.Prefix) bool { return p.Contains(address.Addr()) }
	var out Restriction
	for _, e := range r.Effects {
		named := v.reaches(e.Block, address)
		if slices.ContainsFunc(r.free, has) && (e.Addresses == nil || named || slices.ContainsFunc(e.Addresses, has)) {
			out.Effects = append(out.Effects, Effect{Block: e.Block})
		}
	}
	out.setLevel()
	return out
}

// combined returns the restriction of several VMs together.
func combined(parts []Restriction) Restriction {
	all := Restriction{Level: parts[0].Level}
	index := map[*Block]int{}
	for _, r := range parts {
		if r.Level != all.Level {
			all.Level = Restricted
		}
		all.free, all.unsure = append(all.free, r.free...), all.unsure || r.unsure
		for _, e := range r.Effects {
			if i, known := index[e.Block]; !known {
				index[e.Block], all.Effects = len(all.Effects), append(all.Effects, e)
			} else if all.Effects[i].Addresses != nil {
				all.Effects[i].Addresses = append(all.Effects[i].Addresses, e.Addresses...)
			}
		}
	}
	slices.SortFunc(all.Effects, func(a, b Effect) int { return cmp.Compare(blockNumber(a.Block), blockNumber(b.Block)) })
	return all
}

// Planned returns the pending blocks on a target, on some VMs, on their accounts and on their single addresses, the earliest first.
func (v *View) Planned(t Target, vms []*VM) (blocks []*Block) {
	if table.Len(&v.pending) == 0 {
		return nil
	}
	asked, targets := t, map[Target]bool{t: true}
	for _, vm := range vms {
		targets[Target{VM: vm.ID}], targets[Target{Account: vm.Owner}] = true, true
		for _, p := range vm.AllAddresses() {
			targets[Target{Prefix: p}] = true
		}
	}
	for t := range targets {
		for b := range v.OpenOn(t) {
			if b.State == BlockPending && !b.Excepts(asked) {
				blocks = append(blocks, b)
			}
		}
	}
	slices.SortFunc(blocks, func(a, b *Block) int {
		return cmp.Or(a.StartsAt.Compare(b.StartsAt), cmp.Compare(blockNumber(a), blockNumber(b)))
	})
	return blocks
}
