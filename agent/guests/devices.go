package guests

import (
	"maps"
	"slices"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
)

const devicesFormat = 9

// storableDevices returns devices as the state stores them; none until the fleet's format has them.
func storableDevices(view *fsm.View, devices []fsm.Device) []fsm.Device {
	if len(devices) == 0 || view.Format() < devicesFormat && view.Writes() < devicesFormat {
		return nil
	}
	return fsm.ObservedDevices(devices)
}

// reportDevices passes the devices of this node's VMs to the enforcer, which therefore depends neither on a leader nor on the format.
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
