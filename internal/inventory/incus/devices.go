package incus

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/vmdevice"
)

// otherDevices classifies the devices that are not NICs, and returns those that are not harmless.
func (in *instance) otherDevices() (devices []fsm.Device) {
	if in.registered != nil {
		return in.registered.Devices
	}
	for _, name := range slices.Sorted(maps.Keys(in.Devices)) {
		d := in.Devices[name]
		found := fsm.Device{Name: name, Type: d.Type}
		switch d.Type {
		case "nic", "none", "disk", "unix-block", "gpu", "tpm":
			continue
		case "unix-char":
			if vmdevice.HarmlessDeviceNode(cmp.Or(d.Source, d.Path)) {
				continue
			}
			found.Unenforceable = vmdevice.Passthrough
		case "infiniband", "pci", "usb", "unix-hotplug":
			found.Unenforceable = vmdevice.Passthrough
		case "proxy":
			if d.usesNAT() || d.Proxy == proxyDown && !d.reserved { // NAT leads through a NIC
				continue
			}
			found = d.asProxy(name)
		default:
			found.Unenforceable = vmdevice.Unknown
		}
		devices = append(devices, found)
	}
	for _, key := range in.RawKeys {
		devices = append(devices, fsm.Device{Name: key, Type: "config", Unenforceable: vmdevice.RawOptions})
	}
	return devices
}

func (d *device) usesNAT() bool {
	return slices.Contains([]string{"true", "1", "yes", "on"}, strings.ToLower(d.NAT))
}

func (d *device) listensOnNode() bool {
	return d.Type == "proxy" && !d.usesNAT() && (d.Bind == "" || d.Bind == "host")
}

// asProxy classifies a proxy without NAT. Its configuration can name any port, so the port is blocked only if the proxy has really got it.
func (d *device) asProxy(name string) fsm.Device {
	found := fsm.Device{Name: name, Type: d.Type}
	switch _, err := vmdevice.ParseEndpoint(d.Listen); {
	case !d.listensOnNode():
		found.Unenforceable = "the node makes connections for the instance, and they look like its own"
	case err != nil:
		found.Unenforceable = "it does not listen on known TCP or UDP ports"
	case d.Proxy != proxyListening && !d.reserved:
		found.Unenforceable = "it is not certain that the ports on the node belong to this instance"
	default:
		found.Listen, found.Connect, found.Idle = d.Listen, d.Connect, d.Proxy != proxyListening
	}
	return found
}

// riskyRawKeys returns the config keys with raw options that may add a network connection.
func riskyRawKeys(config map[string]string) (keys []string) {
	for key, value := range config {
		harmless := true
		switch {
		case key == "raw.lxc":
			for line := range strings.Lines(value) {
				harmless = harmless && vmdevice.HarmlessLXCKey(strings.ToLower(strings.TrimSpace(line)))
			}
		case key == "raw.qemu":
			harmless = vmdevice.HarmlessQEMUArgs(strings.Fields(value))
		case strings.HasPrefix(key, "raw.qemu."):
			harmless = value == ""
		}
		if !harmless {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}
