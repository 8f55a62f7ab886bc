package guests

import (
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/state/idscope"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// managedByFormat is the first data format with fsm.NIC.ManagedBy.
const managedByFormat = 9

// newFingerprint returns a VM's fingerprint if the state lacks it and can store it. During a migration the two nodes may see different
// ones, so neither replaces it.
func newFingerprint(view *fsm.View, known *fsm.VM, vm inventory.VM) string {
	if known != nil && (known.Fingerprint == vm.Fingerprint || known.State == fsm.VMMigrating && known.Fingerprint != "") {
		return ""
	}
	if vm.Fingerprint == "" || view.Format() < idscope.Format && view.Writes() < idscope.Format {
		return ""
	}
	return vm.Fingerprint
}

// storableNICs returns NICs without the fields that the fleet can't store until its upgrade is finished.
func storableNICs(view *fsm.View, nics []fsm.NIC) []fsm.NIC {
	if view.Format() >= managedByFormat || view.Writes() >= managedByFormat { // Writes looks at every node
		return nics
	}
	nics = slices.Clone(nics)
	for i := range nics {
		nics[i].ManagedBy = ""
	}
	return nics
}

// newLabels returns those labels of a VM that the state lacks and can store. Like the fingerprint, they stay during a migration.
func newLabels(view *fsm.View, known *fsm.VM, vm inventory.VM) (label, ownerLabel string) {
	switch {
	case view.Format() < shared.AssignmentsFormat:
		return "", ""
	case known == nil:
		return vm.Label, vm.OwnerLabel
	}
	ifNew := func(reported, stored string) string {
		if clean, _ := fsm.Observed(reported, nil); clean == "" || clean == stored || known.State == fsm.VMMigrating {
			return ""
		}
		return reported
	}
	return ifNew(vm.Label, known.Label), ifNew(vm.OwnerLabel, known.OwnerLabel)
}

// keepsStoppedHints reports whether hints stay hints when their VM stops. In older formats they become the VM's own addresses.
func keepsStoppedHints(view *fsm.View) bool { return view.Format() >= shared.AssignmentsFormat }

// hintsUnmarked reports whether the state has a stopped VM's hints as its own addresses, and can now correct that.
func hintsUnmarked(view *fsm.View, known *fsm.VM, vm inventory.VM) bool {
	return keepsStoppedHints(view) && known != nil && known.State == fsm.VMStopped &&
		slices.ContainsFunc(vm.NICs, fsm.NIC.Hinted) && !slices.ContainsFunc(known.NICs, fsm.NIC.Hinted)
}
