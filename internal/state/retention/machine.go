package retention

import (
	"cmp"
	"iter"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// EarlierLives iterates over the archived VMs whose id has gone to another customer.
func EarlierLives(view *fsm.View, id string) iter.Seq[*fsm.VM] {
	return func(yield func(*fsm.VM) bool) {
		for vm := range view.VMs(id + ":") {
			if !strings.HasPrefix(vm.ID, id+":") || vm.OriginalID == id && !yield(vm) {
				return
			}
		}
	}
}

// MachineOf returns the VM to which an abuse case applies now. That VM may have another id or owner than the case, or be gone. The result
// is nil if staff have sold the VM, or if it was removed from the registry.
func MachineOf(view *fsm.View, c *incident.Incident) *fsm.VM {
	vm, known := view.VM(c.VM)
	since := cmp.Or(c.Case.MovedAt, c.Began)
	if known && since.Before(vm.IDReusedAt) {
		vm = nil
		for earlier := range EarlierLives(view, c.VM) {
			if earlier.ArchivedAt.After(since) && (vm == nil || earlier.Life < vm.Life) {
				vm = earlier
			}
		}
	}
	if vm == nil || !vm.SoldAt.IsZero() && !vm.SoldByPlatform && !since.After(vm.SoldAt) {
		return nil
	}
	heir, _ := view.VM(shared.LastReplacement(view, vm.ID))
	return heir
}
