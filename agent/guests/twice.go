package guests

import (
	"fmt"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/util/text"
)

// twiceAfter is how long a guest may run on both nodes of its migration. libvirt needs about two seconds to end it at the source.
const twiceAfter = 10 * time.Second

// RunningTwice describes the VMs on this node that also run on another node, because their definition was copied there together with the
// id. The registry has only one node for each VM: the one that reported the VM last. That node can't notice the conflict, so this one
// describes it.
func (o *Observer) RunningTwice() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	view := o.store.View()
	var texts []string
	for i := range o.vms {
		vm := &o.vms[i]
		if vm.Phase != fsm.PhaseRunning || vm.Leaving || o.claims[vm.ID] {
			continue
		}
		known, ok := view.VM(vm.ID)
		if !ok || !o.elsewhere(known) {
			continue
		}
		texts = append(texts, fmt.Sprintf("VM %s runs on %s (%s) and on %s (%s)", vm.ID, o.node, vm.Name, known.Node, known.Name))
	}
	return text.FirstFew(texts, 3, "; ")
}

// elsewhere reports whether the registry has a VM running on another node.
func (o *Observer) elsewhere(vm *fsm.VM) bool { return vm.State == fsm.VMRunning && vm.Node != o.node }

// overTwice reports whether to end a migration from this node in the registry although the guest still runs here. If both nodes run it for
// longer than twiceAfter, it was copied and not migrated, or the hypervisor has failed to end it here. The caller holds mu.
func (o *Observer) overTwice(known *fsm.VM, vm *inventory.VM, now time.Time) bool {
	if !leftFrom(known, o.node) || !o.elsewhere(known) || vm.Phase != fsm.PhaseRunning || vm.Leaving {
		return false
	}
	if now.Sub(known.Migration.ChangedAt) < twiceAfter {
		o.touch(known.ID) // compare it again with the next check
		return false
	}
	return true
}
