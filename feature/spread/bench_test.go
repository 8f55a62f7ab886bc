package spread

import (
	"log/slog"
	"slices"
	"testing"
)

// BenchmarkSpread measures how long the core that takes a NIC's interrupts is busy with a packet, while it also has other work. The work
// of the driver, which the sender does here, is not counted, because no mode moves it to another core. The modes take turns, so that other
// load on the machine affects all of them alike.
func BenchmarkSpread(b *testing.B) {
	n := newTestNode(b)
	n.log = slog.New(slog.DiscardHandler)
	const polls = 1000
	modes := []string{off, byHash, byLoad}
	took := map[string][]float64{}
	measure := func(fd int) float64 { return float64(n.send(fd, polls)) / polls / poll }
	for b.Loop() {
		for _, mode := range modes {
			n.steer(mode, true)
			took[mode] = append(took[mode], measure(n.wire)-measure(n.nowhere))
		}
	}
	b.ReportMetric(0, "ns/op") // an op measures each mode once
	for _, mode := range modes {
		slices.Sort(took[mode])
		b.ReportMetric(took[mode][len(took[mode])/2], "ns/packet-"+mode)
	}
}
