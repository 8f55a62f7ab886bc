package openvz

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestUnenforceableDevices(t *testing.T) {
	for config, want := range map[string]string{
		"DEVNODES=\"net/tun:rw\"\nDEVICES=\"c:10:200:rw\"\n#NETDEV=eth1\n": "",
		`NETDEV="eth1 eth2"`: "eth1 eth2",
		`{"cpu": {}, "hdd0": {}, "net0": {}, "usb": {}, "pci0": {}, "modem0": {}}`: "modem0 pci0",
	} {
		found := containerDevices([]byte(config))
		if hardware := make(map[string]json.RawMessage); json.Unmarshal([]byte(config), &hardware) == nil {
			found = hardwareDevices(hardware)
		}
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
