package tunnel_test

import (
	"os/exec"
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

// withEngines runs a test with wireguard-go at both ends. Where the kernel has WireGuard, the test also runs with the kernel's at either
// end and at both.
func withEngines(t *testing.T, test func(t *testing.T, front, back engine)) {
	t.Helper()
	engines := []engine{{name: "program"}}
	if hasWireGuard(t) {
		engines = append(engines, engine{name: "kernel", kernel: true})
	}
	for _, front := range engines {
		for _, back := range engines {
			t.Run(front.name+"-"+back.name, func(t *testing.T) { test(t, front, back) })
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
	out := nstest.Debian{Modules: []string{"tun"}}.Run(t, "^(TestAContainerReachesOnlyItsTunnel|TestATunnelOutlastsChanges)$")
	for _, ends := range []string{"kernel-kernel", "kernel-program", "program-kernel"} {
		if strings.Count(out, "/"+ends+" (") != 2 {
			t.Errorf("not all tests have run with %s:\n%s", ends, out)
		}
	}
}
