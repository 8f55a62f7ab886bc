package tunnel_test

import (
	"net/netip"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/palisade/palisade/apphost/tunnel"
	"github.com/palisade/palisade/internal/testutil/nstest"
)

// engine is the implementation of WireGuard at one end of a tunnel.
type engine struct {
	name   string
	kernel bool
}

func (e engine) options(o tunnel.Options) tunnel.Options {
	if e.kernel {
		return o
	}
	return o.InProcess()
}

// setup has the engines of both ends, and the beginning of their addresses on the wire between them.
type setup struct {
	front, back engine
	network     string
}

// address returns the address of a machine on the wire. The front is number 1.
func (s setup) address(number int) netip.Addr {
	return netip.MustParseAddr(s.network + strconv.Itoa(number))
}

// onWire returns the arguments of "ip addr" for that address.
func (s setup) onWire(number int) string {
	if s.address(number).Is6() {
		return s.address(number).String() + "/64 dev wire nodad"
	}
	return s.address(number).String() + "/24 dev wire"
}

// withEngines runs a test over IPv4 and IPv6, with wireguard-go at both ends. Where the kernel has WireGuard, the test also runs with the
// kernel's at either end and at both.
func withEngines(t *testing.T, test func(t *testing.T, s setup)) {
	t.Helper()
	engines := []engine{{name: "program"}}
	if hasWireGuard(t) {
		engines = append(engines, engine{name: "kernel", kernel: true})
	}
	for family, network := range map[string]string{"IPv4": "192.0.2.", "IPv6": "2001:db8::"} {
		for _, front := range engines {
			for _, back := range engines {
				t.Run(family+"/"+front.name+"-"+back.name, func(t *testing.T) { test(t, setup{front, back, network}) })
			}
		}
	}
}

func hasWireGuard(t *testing.T) bool {
	t.Helper()
	return exec.CommandContext(t.Context(), "ip", "-n", nstest.New(t).Name, "link", "add", "test", "type", "wireguard").Run() == nil
}

// TestSlowDebiansKernel runs the tests of tunnels with the kernel of Debian 12, which has WireGuard, in a virtual machine.
//
//test:long it boots a kernel under emulation
//test:norace it runs under emulation
func TestSlowDebiansKernel(t *testing.T) {
	tests := []string{"TestAContainerReachesOnlyItsTunnel", "TestATunnelOutlastsChanges", "TestAFrontTakesHandshakesFromThePastAfterSilence"}
	out := nstest.Debian{Modules: []string{"tun"}, OwnClock: true}.Run(t, "^("+strings.Join(tests, "|")+")$")
	for _, family := range []string{"IPv4", "IPv6"} {
		for _, ends := range []string{"kernel-kernel", "kernel-program", "program-kernel"} {
			if strings.Count(out, "/"+family+"/"+ends+" (") != len(tests) {
				t.Errorf("not all tests have run with %s over %s:\n%s", ends, family, out)
			}
		}
	}
}
