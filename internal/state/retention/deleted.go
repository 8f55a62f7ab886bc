package retention

import (
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/idscope"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// numberedGrace is how long a numbered VM can be absent. Its hypervisor also lists VMs that are off, so it vanishes only during an offline
// migration, and the next customer may soon get its number.
const numberedGrace = time.Minute

// Absent reports whether a VM is gone but may return. A VM that is shelved, or a transient domain that is off, looks like a deleted
// one. So a gone VM counts as deleted only once it is archived, another VM has replaced it, or the time in the settings has passed.
func Absent(view *fsm.View, vm *fsm.VM, now time.Time) bool {
	if vm.State != fsm.VMGone || vm.OriginalID != "" {
		return false
	}
	if _, replaced := shared.Replacement(view, vm.ID); replaced {
		return false
	}
	if vm.Archived() || idscope.Numbered(view, vm) { // the grace period also covers a quick reinstallation
		return now.Sub(vm.GoneAt) < numberedGrace
	}
	settings := view.Settings()
	return now.Sub(vm.GoneAt) < settings.KeepsGoneVMs()
}

// Deleted reports whether a VM is gone and not just Absent. Code that ends something for good must ask this, not the VM's state.
func Deleted(view *fsm.View, vm *fsm.VM, now time.Time) bool {
	return vm.State == fsm.VMGone && !Absent(view, vm, now)
}
