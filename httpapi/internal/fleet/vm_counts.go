package fleet

import (
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/retention"
)

// countVMs counts the VMs that lack an owner or an address, and the gone VMs that still have settings.
func countVMs(v *fsm.View, counts *wire.Counts) {
	policy := retention.New(v)
	for vm := range v.VMs("") {
		switch {
		case vm.State != fsm.VMGone:
			if vm.Owner == "" {
				counts.VMsWithoutOwner++
			}
			if len(vm.Declared) == 0 && len(vm.Assignments) == 0 &&
				!slices.ContainsFunc(vm.NICs, func(n fsm.NIC) bool { return len(n.Addresses) > 0 }) {
				counts.VMsWithoutAddress++
			}
		case !policy.HasSettings(vm):
		case policy.Keeps(vm):
			counts.VMsGoneKept++
		default:
			counts.VMsGoneExpiring++
		}
	}
}
