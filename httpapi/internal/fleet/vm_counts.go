package fleet

import (
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/retention"
)

// countVMs counts the VMs and blocks outside the archive, the VMs that lack an owner or an address, and gone VMs with settings.
func countVMs(v *fsm.View, counts *wire.Counts) {
	counts.VMs, counts.VMsArchived = v.CountVMs()-v.CountArchived(), v.CountArchived()
	counts.ActiveBlocks, counts.PendingBlocks = retention.CountBlocks(v)
	policy := retention.New(v)
	for vm := range v.VMs("") {
		switch {
		case vm.State != fsm.VMGone:
			if vm.ConfirmedOwner() == "" {
				counts.VMsWithoutOwner++
			}
			if len(vm.Declared) == 0 && len(vm.Assignments) == 0 &&
				!slices.ContainsFunc(vm.NICs, func(n fsm.NIC) bool { return len(n.Addresses) > 0 }) {
				counts.VMsWithoutAddress++
			}
		case !vm.Archived() && policy.HasSettings(vm):
			counts.VMsGoneKept++
		}
	}
}
