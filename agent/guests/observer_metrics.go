package guests

import (
	"math"

	"github.com/palisade/palisade/fsm"
)

// RunningVMs returns how many running VMs the driver reports, whether or not the fleet has accepted them. It returns NaN while the
// driver has no complete list.
func (o *Observer) RunningVMs() (count float64) {
	if o.driver == nil {
		return 0
	}
	if partial, ok := o.driver.(interface{ Incomplete() bool }); ok && partial.Incomplete() || o.Unreadable() != "" {
		return math.NaN()
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.known {
		return math.NaN()
	}
	for _, vm := range o.report.VMs {
		if vm.Phase == fsm.PhaseRunning {
			count++
		}
	}
	return count
}
