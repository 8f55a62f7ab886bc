package api

import (
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/platform"
)

// AccountLabel returns the name of a platform's account. After a rename its VMs disagree for a while, so the one that changed last counts.
// Other accounts have no label, because they can own VMs of several projects.
func AccountLabel(v *fsm.View, account string) (label string) {
	if platform.Of(account) == "" {
		return ""
	}
	var newest uint64
	for vm := range v.VMsOf(account) {
		if vm.OwnerLabel != "" && vm.Revision > newest {
			label, newest = vm.OwnerLabel, vm.Revision
		}
	}
	return label
}
