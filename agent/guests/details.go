package guests

import (
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
)

// newFingerprint returns a VM's fingerprint if the state lacks it. During a migration the two nodes may see different ones, so
// neither replaces it.
func newFingerprint(known *fsm.VM, vm inventory.VM) string {
	if known != nil && (known.Fingerprint == vm.Fingerprint || known.State == fsm.VMMigrating && known.Fingerprint != "") {
		return ""
	}
	return vm.Fingerprint
}

// newLabels returns those labels of a VM that the state lacks. Like the fingerprint, they stay during a migration.
func newLabels(known *fsm.VM, vm inventory.VM) (label, ownerLabel string) {
	if known == nil {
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
