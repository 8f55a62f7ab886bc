package rig

import (
	"slices"
	"testing"
	"time"
)

// BenchmarkMoves migrates guest1, which is on the first node, 30 times within its network segment and 30 times from one segment to another.
// For both kinds it reports the median of the longest silence in any flow, and in any UDP flow.
//
// TCP repeats a lost segment after about 0.2 s and again after 0.6 s. A QEMU guest is frozen for about as long as the first of these, so
// its longest silence is either near 0.4 s or near 0.7 s, and a median of few moves is one of the two by chance. UDP has no such steps.
func (r *Rig) BenchmarkMoves(b *testing.B, near, far string, neighbours ...string) {
	const rounds = 15
	f := r.Flows(b)
	clients := f.Clients("guest1", neighbours...)
	all := clients.All()
	f.Passing(all)
	home := r.Nodes()[0].Name
	silences := map[string][]time.Duration{} // by the unit of their metric
	for range rounds {
		for _, step := range []struct{ to, kind string }{
			{near, "ordinary-move"}, {far, "move-between-segments"}, {near, "move-between-segments"}, {home, "ordinary-move"},
		} {
			began := time.Now()
			r.Move(b, "guest1", step.to)
			f.Passing(all)
			longest, _ := f.Silence(all, began)
			udp, _ := f.Silence(clients.UDP, began)
			silences["ms/"+step.kind] = append(silences["ms/"+step.kind], longest)
			silences["udp-ms/"+step.kind] = append(silences["udp-ms/"+step.kind], udp)
		}
	}
	f.Unbroken(clients)
	for unit, list := range silences {
		slices.Sort(list)
		b.Logf("%s: %v", unit, list)
		b.ReportMetric(float64((list[rounds-1]+list[rounds])/2)/1e6, unit)
	}
}
