package incus

import (
	"encoding/json"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
)

func TestUnenforceableDevices(t *testing.T) {
	for config, want := range map[string]string{
		`"expanded_devices": {"a": {"type": "disk"}, "b": {"type": "unix-char", "path": "/dev/net/tun"}}`: "",
		`"expanded_devices": {"a": {"type": "modem"}, "b": {"type": "infiniband"}}`:                       "a b",
		`"expanded_devices": {"a": {"type": "proxy", "listen": "tcp:192.0.2.1:80", "nat": "true"}}`:       "",
		`"expanded_devices": {"unconfirmed": {"type": "proxy", "listen": "tcp:192.0.2.1:22"}}`:            "unconfirmed",
		`"expanded_config": {"raw.lxc": "lxc.net.1.type=phys", "raw.qemu": "-cpu host"}`:                  "raw.lxc",
	} {
		all := make([]instance, 1)
		if err := json.Unmarshal([]byte("{"+config+"}"), &all[0]); err != nil {
			t.Fatal(err)
		}
		inspect(all, t.TempDir(), t.TempDir())
		found := all[0].otherDevices()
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

func TestPortsAreReservedOnlyForTheirLastUser(t *testing.T) {
	const listen = "tcp:192.0.2.1:8000-8001"
	had, taken := []fsm.Device{{Listen: listen}}, listeners{8001: {netip.IPv6Unspecified()}}
	for name, test := range map[string]struct {
		vm    fsm.VM
		state proxyState
		open  listeners
		want  bool
	}{
		"free":         {fsm.VM{Node: "n1", Devices: had}, proxyDown, listeners{8001: {netip.MustParseAddr("192.0.2.2")}}, true},
		"starting":     {fsm.VM{Node: "n1", Devices: had}, proxyStarting, taken, true},
		"taken":        {fsm.VM{Node: "n1", Devices: had}, proxyDown, taken, false},
		"never bound":  {fsm.VM{Node: "n1"}, proxyStarting, nil, false},
		"another node": {fsm.VM{Node: "n2", Devices: had}, proxyDown, nil, false},
	} {
		local := []instance{{Devices: map[string]device{"web": {Type: "proxy", Listen: listen, Proxy: test.state}}}}
		known := knownVMs{node: "n1", byID: func(string) *fsm.VM { return &test.vm }}
		previous := reservations{listen: {takenSince: time.Now().Add(-conflictGrace)}}
		previous.renew(local, known, func() (listeners, error) { return test.open, nil })
		if got := local[0].otherDevices(); (len(got) == 1 && got[0].Listen == listen) != test.want {
			t.Errorf("%s: devices %+v, want reserved = %v", name, got, test.want)
		}
	}
}
