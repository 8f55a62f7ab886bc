package guests

import (
	"maps"
	"slices"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
)

// reportDevices passes the devices of this node's VMs to the enforcer, which therefore does not depend on a leader.
func (b *Binder) reportDevices(vms []inventory.VM) {
	devices := map[string][]fsm.Device{}
	for _, vm := range vms {
		list := vm.Devices
		if !vm.Here() { // it has no traffic, but its ports must be closed before it starts
			list = slices.DeleteFunc(slices.Clone(list), func(d fsm.Device) bool { return d.Unenforceable != "" })
		}
		if len(list) > 0 {
			devices[vm.ID] = list
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if !maps.EqualFunc(devices, b.devices, slices.Equal) {
		b.devices = devices
		b.set(func(l *enforce.Local) { l.Devices = l.Devices.Replace(devices, slices.Equal) })
	}
}
