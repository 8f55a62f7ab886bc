package test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
)

// BenchmarkMoves measures migrations of a light guest, and the throughput of its link to the home subnet. "make bench" prints the figures.
func BenchmarkMoves(b *testing.B) {
	l := newLab(b, fleet.Options{Nodes: 4, Segments: 2, GuestsPerNode: 1, Unmanaged: true})
	l.BenchmarkMoves(b, "node-2", "node-4", "guest2", "guest4", fleet.Unmanaged)
	l.Move(b, "guest1", "node-4")
	l.benchmarkTakeovers(b)
	l.Move(b, "guest1", "node-1")

	l.widen(b)
	l.Move(b, "guest1", "node-4")
	from, _ := l.Ends(b, fleet.Unmanaged) // on node-1, the home node
	linked, _ := l.Ends(b, "guest1")
	direct, _ := l.Ends(b, "guest4") // also on node-4
	before := l.Fragments(b)
	var ratios []float64
	for range 9 {
		ratios = append(ratios, l.Transfer(b, from, linked, time.Second)/l.Transfer(b, from, direct, time.Second))
	}
	slices.Sort(ratios)
	b.Logf("throughput through the link, divided by that of a direct connection: %.2f", ratios)
	b.ReportMetric(ratios[len(ratios)/2], "throughput/direct")
	b.ReportMetric(float64(l.Fragments(b)-before), "fragments")
}

// benchmarkTakeovers cuts off guest1's home node 3 times, and reports the longest time without a packet.
func (l *lab) benchmarkTakeovers(b *testing.B) {
	f := l.Flows(b)
	clients := f.Clients("guest1", "guest4")
	var longest time.Duration
	for range 3 {
		home, silence := l.cutHome(b, f, clients)
		if err := errors.Join(l.PlugIn(b.Context(), home), l.AwaitReady(b.Context())); err != nil {
			b.Fatal(err)
		}
		longest = max(longest, silence)
	}
	f.Unbroken(clients)
	b.ReportMetric(float64(longest)/1e6, "ms/takeover")
}

// widen limits the nodes' uplinks to single packets of up to 1,600 bytes, as on a cable. Otherwise the kernel would pass on up to 64 KiB at
// once for direct connections, but not for those through a link, because bridges can't do that with packets in a tunnel.
func (l *lab) widen(b *testing.B) {
	for _, n := range l.Nodes() {
		up := "up" + strings.TrimPrefix(n.Name, "node-")
		for _, dev := range [][]string{
			{fleet.Router, up, "gso_max_segs", "1"}, {n.Name, "eth0", "gso_max_segs", "1"},
			{n.Name, "br0"}, {fleet.Router, fmt.Sprint("br", n.Segment+1)},
		} {
			if _, err := l.Exec(b.Context(), dev[0], append([]string{"ip", "link", "set", "mtu", "1600"}, dev[1:]...)...); err != nil {
				b.Fatal(err)
			}
		}
	}
}
