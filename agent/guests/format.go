package guests

import (
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/idscope"
	"github.com/palisade/palisade/inventory"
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
