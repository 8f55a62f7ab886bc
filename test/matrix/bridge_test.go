package matrix_test

import (
	"fmt"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestBridgeSpeaks: frames that a bridge itself sends to its ports do not pass the hook for forwarded frames. They must not reach a blocked
// guest either.
func TestBridgeSpeaks(t *testing.T) {
	b := newBed(t)
	f := newFleet(t, b)
	f.block(block{by: byVM, kind: fsm.Drop, direction: fsm.Both}, b.topologies, f.nodes)
	p := b.topologies[0]
	own := map[string]func(frame []byte) bool{
		"a spanning tree frame": func(frame []byte) bool { return [6]byte(frame) == mac{1, 0x80, 0xc2, 0, 0, 0} },
		"an IGMP query":         func(frame []byte) bool { return [6]byte(frame) == mac{1, 0, 0x5e, 0, 0, 1} },
		"an MLD query":          func(frame []byte) bool { return [6]byte(frame) == mac{0x33, 0x33, 0, 0, 0, 1} },
	}
	count := func(e *end) map[string]int {
		n := make(map[string]int)
		err := e.packets.each(b.buf, func(frame []byte) {
			for what, matches := range own {
				if len(frame) > 14 && matches(frame) {
					n[what]++
				}
			}
		})
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	count(p.blocked)
	b.n1.ip("link set br0 type bridge stp_state 1 mcast_snooping 1 mcast_querier 1 mcast_startup_query_interval 10")
	got := make(map[string]int)
	wait.Succeeds(t, "the guest without a block gets each kind of frame", func() error {
		for what, n := range count(p.free) {
			got[what] += n
		}
		if len(got) < len(own) {
			return fmt.Errorf("it has got only %v", got)
		}
		return nil
	})
	for what, n := range count(p.blocked) {
		t.Errorf("LEAKED: the blocked guest has got %d times %s", n, what)
	}
}
