package count

import (
	"testing"

	"github.com/palisade/palisade/internal/testutil/nstest"
)

// TestSlowDebiansKernel boots the kernel of Debian 12 in a virtual machine. It has no TCX, its verifier refuses programs that newer ones
// take, and its sockets have less room for a filter.
//
//test:long it boots a kernel under emulation
//test:norace it runs under emulation
func TestSlowDebiansKernel(t *testing.T) {
	if !nstest.InDebian() {
		vm := nstest.Debian{Modules: []string{"veth", "bridge"}, Programs: []string{"tc"}}
		t.Log(vm.Run(t, "^Test(SlowDebiansKernel|FloodsBesideLimits)$"))
		return
	}
	if chooseMethod(false) != bySocket || chooseMethod(true) != byTC {
		t.Errorf("the methods are %d by default and %d with tc", chooseMethod(false), chooseMethod(true))
	}
	n := newNode(t)
	n.host.openBy(byTC)
	n.host.openWith(byTC, withoutPacketPointers)
	m := n.host.open()
	for _, kind := range []Kind{Tap, Macvtap, Shared} {
		n.host.asAgent(func() error { return m.Attach(n.a.tap, kind) })
		m.detach(n.a.tap)
	}
	testFloodedFrames(t, n, m)
	testPrivateTraffic(t, bySocket)
	testSplits(t, bySocket)
}
