package links

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestPortsOfBridgesAreKnown connects real interfaces to a bridge and removes them again.
func TestPortsOfBridgesAreKnown(t *testing.T) {
	ns := nstest.New(t)
	in := ns.IP
	in("link add br0 address 02:00:00:00:00:f0 type bridge")
	in("link add tap0 type veth peer name guest0")
	in("link set tap0 master br0")

	seen := make(chan map[string]fsm.MAC, 16)
	monitor := links.New(slog.New(slog.DiscardHandler))
	b := NewBridges(monitor, func(ports map[string]fsm.MAC) { seen <- ports })
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 2)
	go func() { done <- ns.Do(func() error { return monitor.Run(ctx) }) }()
	go func() { done <- b.Run(ctx) }()
	want := func(ports map[string]fsm.MAC) {
		t.Helper()
		for {
			got := wait.Receive(t, fmt.Sprint("the ports are ", ports), seen)
			if maps.Equal(got, ports) {
				return
			}
			t.Logf("not yet the expected ports: %v", got)
		}
	}
	first, second := fsm.MAC{2, 0, 0, 0, 0, 0xf0}, fsm.MAC{2, 0, 0, 0, 0, 0xf1}
	want(map[string]fsm.MAC{"tap0": first})
	in("link set guest0 master br0")
	want(map[string]fsm.MAC{"tap0": first, "guest0": first})
	in("link set br0 address 02:00:00:00:00:f1")
	want(map[string]fsm.MAC{"tap0": second, "guest0": second})
	in("link set guest0 nomaster")
	want(map[string]fsm.MAC{"tap0": second})
	// Proxmox VE creates a firewall bridge of its own for a guest.
	in("link add fwbr100i0 address 02:00:00:00:00:f2 type bridge")
	in("link add fwln100i0 type veth peer name fwpr100p0")
	in("link set fwln100i0 master fwbr100i0")
	want(map[string]fsm.MAC{"tap0": second, "fwln100i0": {2, 0, 0, 0, 0, 0xf2}})
	in("link set fwpr100p0 master br0")
	want(map[string]fsm.MAC{"tap0": second, "fwln100i0": second, "fwpr100p0": second})
	in("link del fwln100i0")
	in("link del tap0")
	want(map[string]fsm.MAC{})
	cancel()
	for range cap(done) {
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}
