package rig

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
)

// BenchmarkRoundTrip is the distance at which benchmarks measure.
const BenchmarkRoundTrip = 150 * time.Millisecond

// PutAway gives nodes or lent machines a distance. The zero Distance brings them back.
func (r *Rig) PutAway(t testing.TB, d fleet.Distance, machines ...string) {
	t.Helper()
	for _, machine := range machines {
		if err := r.SetDistance(context.WithoutCancel(t.Context()), machine, d); err != nil {
			t.Fatal(err)
		}
	}
}

// AwaitRoundTrip waits until two nodes have both measured at least this round-trip time between them.
func (r *Rig) AwaitRoundTrip(t testing.TB, a, b string, least time.Duration) {
	t.Helper()
	for from, to := range map[string]string{a: b, b: a} {
		r.Eventually(t, from+" has measured its distance to "+to, func() error {
			n, err := r.Clients[from].Node(t.Context(), to)
			if err == nil && n.RoundTripMS < float64(least.Milliseconds()) {
				err = fmt.Errorf("%v ms, want %v", n.RoundTripMS, least)
			}
			return err
		})
	}
}

// BenchmarkDistantMoves migrates guest1 from the first node to one in another segment and back, without delay and then with
// BenchmarkRoundTrip. It reports by how many round trips the longest silence of any flow grows: the median of the worse direction.
func (r *Rig) BenchmarkDistantMoves(b *testing.B, far string) {
	const rounds = 5
	f, home := r.Flows(b), r.Nodes()[0].Name
	clients := f.Clients("guest1")
	all := clients.All()
	f.Passing(all)
	measure := func() (medians [2]time.Duration) {
		var silences [2][]time.Duration
		for range rounds {
			for i, to := range []string{far, home} {
				began := time.Now()
				r.Move(b, "guest1", to)
				f.Passing(all)
				longest, _ := f.Silence(all, began)
				silences[i] = append(silences[i], longest.Round(time.Millisecond))
			}
		}
		b.Logf("there and back: %v", silences)
		for i, list := range silences {
			slices.Sort(list)
			medians[i] = list[rounds/2]
		}
		return medians
	}
	near := measure()
	r.PutAway(b, fleet.Distance{RoundTrip: BenchmarkRoundTrip}, far)
	r.AwaitRoundTrip(b, home, far, BenchmarkRoundTrip)
	distant := measure()
	f.Unbroken(clients)
	b.ReportMetric(float64(max(distant[0]-near[0], distant[1]-near[1]))/float64(BenchmarkRoundTrip), "rtt/move")
}
