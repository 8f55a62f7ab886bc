package billing

import (
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// deletionTime is how long a panel may take to stop or delete the VM of a service that has ended.
const deletionTime = 24 * time.Hour

// findUnbilled describes the running, unblocked VMs whose services have all ended. The fleet does not block such a VM, because it
// can't tell a missed suspension from a customer who now pays in another way.
func findUnbilled(view *fsm.View, now time.Time) (found []string) {
	var ended []syncstate.Service
	billed := map[string]bool{}
	for _, state := range billingSystems(view) {
		if state.TokenDeleted(view) {
			continue
		}
		for o, s := range state.Services() {
			vm, known := view.VM(s.VM)
			switch {
			case !known || !s.WasBoundTo(vm):
			case s.State != syncstate.Ended || now.Sub(o.ChangedAt) < deletionTime:
				billed[vm.ID] = true
			case s.Client != "" && vm.Owner != "" && vm.Owner != s.Client: // the VM was sold
			case vm.State == fsm.VMRunning && !hasFullBlock(view, vm):
				ended = append(ended, s)
			}
		}
	}
	for _, s := range ended {
		if !billed[s.VM] {
			found = append(found, fmt.Sprintf("VM %s still runs, although its service %s has ended", s.VM, s.ID))
		}
	}
	return found
}

// hasFullBlock reports whether the blocks on the VM and its account cut it off in both directions, now or after a grace period.
func hasFullBlock(view *fsm.View, vm *fsm.VM) bool {
	blocks := slices.AppendSeq(slices.Collect(view.OpenOn(fsm.Target{VM: vm.ID})), view.OpenOn(fsm.Target{Account: vm.Owner}))
	cuts := func(d fsm.Direction) bool {
		return slices.ContainsFunc(blocks, func(b *fsm.Block) bool { return b.CutsOff() && b.ActsOn(d) })
	}
	return cuts(fsm.In) && cuts(fsm.Out)
}
