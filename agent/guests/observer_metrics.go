package guests

import (
	"math"

	"github.com/palisade/palisade/fsm"
)

// RunningVMs returns how many running VMs the driver reports, whether or not the fleet has accepted them. It returns NaN while the
// hypervisor can't be read.
func (o *Observer) RunningVMs() (count float64) {
	if o.driver == nil {
		return 0
	}
	unreadable := o.Unreadable() != ""
	o.mu.Lock()
	defer o.mu.Unlock()
	if unreadable || !o.known {
		return math.NaN()
	}
	for _, vm := range o.report.VMs {
		if vm.Phase == fsm.PhaseRunning {
			count++
		}
	}
	return count
}
