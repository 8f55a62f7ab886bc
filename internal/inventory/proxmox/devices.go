package proxmox

import (
	"bytes"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/vmdevice"
)

// otherDevices returns the devices in a config file that are neither NICs nor harmless.
func otherDevices(data []byte) (devices []fsm.Device) {
	for raw := range bytes.Lines(data) {
		text := string(raw)
		if strings.HasPrefix(text, "[") {
			break
		}
		end := strings.IndexAny(text, ":=") // raw keys of LXC may have either
		if end < 0 || strings.HasPrefix(text, "#") {
			continue
		}
		key, value := strings.TrimSpace(text[:end]), strings.TrimSpace(text[end+1:])
		kind := strings.TrimRight(key, "0123456789")
		why := unenforceable(kind, value, kind != key)
		if why == vmdevice.RawOptions {
			kind = "config"
		}
		if why != "" {
			devices = append(devices, fsm.Device{Name: key, Type: kind, Unenforceable: why})
		}
	}
	return devices
}

// unenforceable returns why blocks do not stop the traffic of what a line configures, "" if there is none. Keys of devices end in a number.
func unenforceable(kind, value string, numbered bool) string {
	unless := func(harmless bool, why string) string {
		if harmless {
			return ""
		}
		return why
	}
	if strings.HasPrefix(kind, "lxc.") {
		return unless(vmdevice.HarmlessLXCKey(kind), vmdevice.RawOptions)
	}
	switch kind {
	case "net", "hostpci": // network adapters are reported as NICs
		return ""
	case "ide", "sata", "scsi", "virtio", "virtiofs", "efidisk", "tpmstate", "unused", "mp", "ipconfig", "numa", "audio", "rng", "smbios":
		return ""
	case "args":
		return unless(vmdevice.HarmlessQEMUArgs(strings.Fields(value)), vmdevice.RawOptions)
	case "ivshmem":
		return "it shares memory with other VMs or programs"
	case "serial", "parallel":
		return unless(value == "socket", vmdevice.Passthrough)
	case "usb":
		return unless(strings.HasPrefix(strings.TrimPrefix(value, "host="), "spice"), vmdevice.Passthrough)
	case "dev":
		return unless(vmdevice.HarmlessDeviceNode(strings.TrimPrefix(value, "path=")), vmdevice.Passthrough)
	}
	return unless(!numbered, vmdevice.Unknown)
}
