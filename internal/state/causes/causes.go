// Package causes says which blocks restrict some VMs, why, and what ends them. The API, the customer's page and messages all read it here,
// so that they agree.
package causes

import (
	"slices"

	"github.com/palisade/palisade/fsm"
)

// Cause is a block that applies to some VMs, or will.
type Cause struct {
	Block *fsm.Block
	VMs   []*fsm.VM // empty for an account or an address without VMs
}

// Of returns the causes for a VM, an account or an address. Among the active ones, blocks on all VMs come last. Planned ones are sorted by
// their start.
func Of(view *fsm.View, t fsm.Target) (active, planned []Cause) {
	r, vms, known := view.RestrictionOf(t, nil)
	if !known {
		return nil, nil
	}
	affected := map[*fsm.Block][]*fsm.VM{}
	for _, vm := range vms {
		for _, e := range view.Restriction(vm).Effects {
			affected[e.Block] = append(affected[e.Block], vm)
		}
		for _, b := range view.Planned(fsm.Target{VM: vm.ID}, []*fsm.VM{vm}) {
			affected[b] = append(affected[b], vm)
		}
	}
	for _, e := range r.Effects {
		active = append(active, Cause{e.Block, affected[e.Block]})
	}
	for _, b := range view.Planned(t, vms) {
		planned = append(planned, Cause{b, affected[b]})
	}
	for _, c := range OnAll(view, vms) {
		if c.Block.State == fsm.BlockPending {
			planned = append(planned, c)
		} else {
			active = append(active, c)
		}
	}
	slices.SortStableFunc(planned, func(a, b Cause) int { return a.Block.StartsAt.Compare(b.Block.StartsAt) })
	return active, planned
}

// OnAll returns the open blocks on all VMs from which at least one of these VMs is not exempt.
func OnAll(view *fsm.View, vms []*fsm.VM) (all []Cause) {
	for _, b := range view.RestrictingAllVMs() {
		if bound := view.BoundBy(b, vms); len(bound) > 0 {
			all = append(all, Cause{b, bound})
		}
	}
	return all
}

// Runs reports whether a VM was running when its node last reported it.
func Runs(vm *fsm.VM) bool { return vm.State != fsm.VMStopped && vm.State != fsm.VMGone }
