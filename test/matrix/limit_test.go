package matrix_test

import (
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
)

// TestLimitsCountOnce limits the packets of an address, and sends slightly fewer than may pass at once, on every path. All must arrive,
// which they would not if rules counted a packet twice.
func TestLimitsCountOnce(t *testing.T) {
	b := newBed(t)
	f := newFleet(t, b)
	for _, bridged := range []bool{false, true} {
		b.set(environment{bridged: bridged})
		for _, r := range roles() {
			for _, out := range []bool{false, true} {
				var cells []cell
				for _, p := range b.topologies {
					for _, k := range []kind{kinds4()[0], kinds6()[0]} {
						if c := (cell{p, r, out, k}); c.absent(false) == "" && !p.device {
							cells = append(cells, c)
						}
					}
				}
				b.limited(f, cells)
			}
		}
	}
}

// limited limits the addresses of one guest of each topology. In each cell it sends fewer packets than may pass, and then more.
func (b *bed) limited(f *fleet, cells []cell) {
	b.t.Helper()
	const rate, within, beyond = 100, 90, 400
	var ops []fsm.Op
	for _, p := range b.topologies {
		ops = append(ops, fsm.AddBlock{Target: fsm.Target{Prefix: whole(p.blocked.v4)},
			Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Packets: rate}}},
			fsm.AddBlock{Target: fsm.Target{Prefix: whole(p.blocked.v6)}, Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Packets: rate}}})
	}
	blocks := f.commit(f.nodes, ops...)
	defer f.lift(blocks)
	begin := time.Now()
	for _, c := range cells {
		b.shots++
		arrived := func(packets int) (n int) {
			onOneCPU(b.t, func() {
				for range packets {
					b.send(c, c.topology.blocked, b.shots)
				}
				b.settle()
			})
			return b.received(c, c.topology.blocked, b.shots)
		}
		if n := arrived(within); n < within {
			b.t.Errorf("%v: %d of %d packets arrived, within the limit", c, n, within)
		}
		n := arrived(beyond)
		if limit := rate + int(rate*time.Since(begin).Seconds()) + 1; n > limit {
			b.t.Errorf("%v: %d packets arrived, at most %d may pass", c, n, limit)
		}
	}
}
