package openvz

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/vmdevice"
)

// passthroughLine matches the settings of a config file that give a container devices of the node.
var passthroughLine = regexp.MustCompile(`(?m)^[ \t]*(NETDEV|PCI|DEVNODES|DEVICES)=["']?([^"'#\n]*)`)

// containerDevices returns the devices in a container's config file that are neither NICs nor harmless.
func containerDevices(conf []byte) (found []fsm.Device) {
	settings := map[string]string{}
	for _, m := range passthroughLine.FindAllSubmatch(conf, -1) {
		settings[string(m[1])] = string(m[2])
	}
	// Block devices, and /dev/net/tun, /dev/fuse and /dev/ppp by their numbers.
	harmlessNumbers := []string{"b:", "c:10:200:", "c:10:229:", "c:108:0:"}
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		for name := range strings.FieldsSeq(settings[key]) {
			switch {
			case key == "DEVNODES" && vmdevice.HarmlessDeviceNode("/dev/"+name):
			case key == "DEVICES" && slices.ContainsFunc(harmlessNumbers, func(p string) bool { return strings.HasPrefix(name, p) }):
			default:
				found = append(found, fsm.Device{Name: name, Type: strings.ToLower(key), Unenforceable: vmdevice.Passthrough})
			}
		}
	}
	return found
}

// hardwareDevices returns the devices in prlctl's list that are neither NICs nor harmless. Names of devices end in a number; the other
// entries are settings, such as "cpu", or controllers.
func hardwareDevices(hardware map[string]json.RawMessage) (found []fsm.Device) {
	for _, name := range slices.Sorted(maps.Keys(hardware)) {
		switch kind := strings.TrimRight(name, "0123456789"); kind {
		case name, "net", "venet", "hdd", "cdrom", "fdd", "serial", "sound", "video":
		case "pci", "usb", "parallel":
			found = append(found, fsm.Device{Name: name, Type: kind, Unenforceable: vmdevice.Passthrough})
		default:
			found = append(found, fsm.Device{Name: name, Type: kind, Unenforceable: vmdevice.Unknown})
		}
	}
	return found
}
