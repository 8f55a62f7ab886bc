package blocks

import (
	"maps"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// maxImpactVMs limits wire.Impact.VMs.
const maxImpactVMs = 1000

// allVMsImpact returns the VMs that a block on all VMs restricts, except those that one of its duplicates restricts too.
func allVMsImpact(v *fsm.View, b *fsm.Block, duplicates []*fsm.Block) *wire.Impact {
	impact := fsm.Impact{Overlaps: slices.Collect(v.OpenOn(b.Target))}
	protected, nodes := v.ProtectedVMs(), map[string]bool{}
	for vm := range v.VMs("") {
		if _, isProtected := protected[vm.ID]; isProtected || vm.State == fsm.VMGone || vm.Archived() {
			continue
		}
		exemptions := v.ExemptionsOf(vm)
		restricts := func(block *fsm.Block) bool {
			return !slices.ContainsFunc(exemptions, func(e *fsm.Exemption) bool {
				return e.AppliesTo(block) && e.From.Opens(b.Direction, b.Ports...)
			})
		}
		if !restricts(b) || slices.ContainsFunc(duplicates, restricts) {
			continue
		}
		impact.CountVMs++
		if len(impact.VMs) < maxImpactVMs {
			impact.VMs = append(impact.VMs, vm.ID)
		}
		if vm.Node != "" {
			nodes[vm.Node] = true
		}
	}
	impact.Nodes = slices.Sorted(maps.Keys(nodes))
	return api.WireImpact(v, &impact, b.ID)
}

// duplicatesOf returns the other active blocks on all VMs that stop everything that b stops.
func duplicatesOf(v *fsm.View, b *fsm.Block) (found []*fsm.Block) {
	for other := range v.ActiveOn(b.Target) {
		if other.ID != b.ID && other.Covers(&b.Terms) {
			found = append(found, other)
		}
	}
	return found
}

// addFreedVMs completes the answer to a lift or an unblock of a block on all VMs.
func addFreedVMs(v *fsm.View, b *fsm.Block, out *wire.Block) {
	if !b.Target.AllVMs {
		return
	}
	duplicates := duplicatesOf(v, b)
	out.FreedVMs = new(allVMsImpact(v, b, duplicates).CountVMs)
	out.OutlastedBy = api.Each(duplicates, func(other *fsm.Block) wire.OtherBlock {
		return wire.OtherBlock{Block: other.ID, Reason: other.Reason, EndsAt: other.EndsAt}
	})
}
