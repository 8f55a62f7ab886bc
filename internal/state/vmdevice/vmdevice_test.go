package vmdevice

import (
	"net/netip"
	"testing"

	"github.com/palisade/palisade/fsm"
)

func TestInvalidEndpoints(t *testing.T) {
	for _, text := range []string{
		"", "unix:/run/a", "tcp:name:80", "tcp:[::]:0", "tcp:[::]:65536", "tcp:[::]:9-1", "tcp:[::]:1-65535,1", "tcp:[fe80::1%a drop]:80",
	} {
		if _, err := ParseEndpoint(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

func TestWhichBlocksAProxyBypasses(t *testing.T) {
	proxy := []fsm.Device{{Name: "ssh", Type: "proxy", Listen: "tcp:[::]:2022", Connect: "tcp:127.0.0.1:22"}}
	onAll := func(d fsm.Direction, port uint16) *fsm.Block {
		ports := []fsm.PortRange{{Protocol: 6, First: port, Last: port}}
		return &fsm.Block{Target: fsm.Target{AllVMs: true}, Terms: fsm.Terms{Kind: fsm.Ports, Direction: d, Ports: ports}}
	}
	for b, want := range map[*fsm.Block]bool{
		{Target: fsm.Target{Account: "a"}}:                                  false,
		{Target: fsm.Target{VM: "a"}, Terms: fsm.Terms{Kind: fsm.Gate}}:     true,
		{Target: fsm.Target{Prefix: netip.MustParsePrefix("192.0.2.7/32")}}: true,
		onAll(fsm.In, 22):  true,
		onAll(fsm.In, 25):  false,
		onAll(fsm.Out, 22): false,
	} {
		if why := Bypass(proxy, b); (why != "") != want {
			t.Errorf("%v %s %s %v: %q, want bypassed = %v", b.Target, b.Kind, b.Direction, b.Ports, why, want)
		}
	}
}
