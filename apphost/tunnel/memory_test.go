package tunnel_test

import (
	"fmt"
	"math"
	"net/netip"
	"runtime"
	"runtime/debug"
	"testing"

	"github.com/palisade/palisade/apphost/tunnel"
	"github.com/palisade/palisade/internal/testutil/nstest"
)

// TestDevicesLeaveMemoryForTheRest: a front has a device for each app, and their buffers must not keep the garbage collector busy.
func TestDevicesLeaveMemoryForTheRest(t *testing.T) {
	const spare = 40 << 20
	debug.SetMemoryLimit(spare)
	defer debug.SetMemoryLimit(math.MaxInt64)
	ns := nstest.New(t)
	var devices []*tunnel.Tunnel
	for i := range 5 {
		devices = append(devices, open(t, ns, tunnel.Options{Name: fmt.Sprintf("app%d", i), Key: key(t),
			Addresses: []netip.Prefix{prefix(fmt.Sprintf("10.77.%d.1/24", i))}}.InProcess()))
	}
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	if used, limit := int64(m.Sys-m.HeapReleased), debug.SetMemoryLimit(-1); used > limit-spare/2 {
		t.Errorf("%d devices use %d of %d bytes", len(devices), used, limit)
	}
	for _, d := range devices {
		d.Close()
	}
	if limit := debug.SetMemoryLimit(-1); limit != spare {
		t.Errorf("without devices, the limit is %d", limit)
	}
}
