package fsm

// MaxDevices is the largest number of devices that the state stores for one VM.
const MaxDevices = 128

// Device is a device of a VM that can carry traffic past the VM's NICs. That traffic is not counted. A device is either a proxy whose ports
// the node can block, or unenforceable. Harmless devices, such as disks, are not reported.
type Device struct {
	Name string `pb:"1" audit:"name"`
	Type string `pb:"2" audit:"type"` // as the hypervisor calls it
	// Unenforceable says why blocks do not stop the device's traffic. It is empty if they do.
	Unenforceable string `pb:"3" audit:"unenforceable"`
	// Listen has a proxy's ports on the node, and Connect the ports in the VM to which they lead, as in "tcp:192.0.2.1:80,8000-8010".
	Listen  string `pb:"4" audit:"listen"`
	Connect string `pb:"5" audit:"connect"`
	// Idle is set while a proxy does not run, but is expected to open its ports again.
	Idle bool `pb:"6" audit:"idle"`
}

// ObservedDevices returns devices in the form in which ObserveVM stores them. Customers may choose their number and their texts, so these
// are limited, but never refused. Unenforceable devices come first, so that the limit can't hide them.
func ObservedDevices(devices []Device) (stored []Device) {
	for _, wantEnforced := range []bool{false, true} {
		for _, d := range devices {
			if enforced := d.Unenforceable == ""; enforced != wantEnforced || len(stored) == MaxDevices {
				continue
			}
			for _, text := range []*string{&d.Name, &d.Type, &d.Unenforceable, &d.Listen, &d.Connect} {
				*text = cleanName(*text)
			}
			stored = append(stored, d)
		}
	}
	return stored
}
