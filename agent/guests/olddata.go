package guests

import (
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
)

// hintsUnmarked reports whether the state has a stopped VM's hints as its own addresses, as entries before format 10 stored them. A new
// observation corrects that.
func hintsUnmarked(known *fsm.VM, vm inventory.VM) bool {
	return known != nil && known.State == fsm.VMStopped &&
		slices.ContainsFunc(vm.NICs, fsm.NIC.Hinted) && !slices.ContainsFunc(known.NICs, fsm.NIC.Hinted)
}
