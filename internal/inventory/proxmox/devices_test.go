package proxmox

import (
	"strings"
	"testing"
)

func TestUnenforceableDevices(t *testing.T) {
	for config, want := range map[string]string{
		"#note1: x\nscsi0: local:1\nsmbios1: uuid=1\nserial0: socket\nusb0: spice\nargs: -cpu host\n": "",
		"dev0: /dev/net/tun\nlxc.cgroup2.devices.allow: c 10:200 rwm\n[snapshot]\nusb0: host=1-2\n":   "",
		"usb0: host=1-2\nmodem0: on\nargs: -netdev user,id=n\n":                                       "usb0 modem0 args",
		"lxc.net.1.type = phys\n": "lxc.net.1.type",
	} {
		found := otherDevices([]byte(config))
		var names []string
		for _, d := range found {
			if d.Unenforceable != "" {
				names = append(names, d.Name)
			}
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%s: unenforceable are %q, want %q", config, got, want)
		}
	}
}
