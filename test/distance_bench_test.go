package test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/test/rig"
)

// BenchmarkDistance measures moves of a light guest and confirmed blocks, in round trips. "make bench" prints the figures.
func BenchmarkDistance(b *testing.B) {
	l := newLab(b, fleet.Options{Segments: 3, GuestsPerNode: 1})
	l.BenchmarkDistantMoves(b, "node-3")

	l.PutAway(b, fleet.Distance{RoundTrip: rig.BenchmarkRoundTrip / 2}, l.but()...) // each pair is a whole round trip apart
	l.AwaitRoundTrip(b, "node-1", "node-2", rig.BenchmarkRoundTrip)
	status, err := l.Clients["node-1"].Status(b.Context())
	if err != nil || status.Leader == "" {
		b.Fatalf("no leader: %v", err)
	}
	for unit, node := range map[string]string{"rtt/block-at-leader": status.Leader, "rtt/block-elsewhere": l.but(status.Leader)[0]} {
		var took []time.Duration
		for i := range 21 {
			began := time.Now()
			block, at := l.Block(b, node, client.Target{Prefix: fmt.Sprint("192.0.2.", i+1)})
			took = append(took, at.Sub(began).Round(time.Millisecond))
			l.Lift(b, node, block.ID)
		}
		slices.Sort(took)
		b.Logf("%s: %v", unit, took)
		b.ReportMetric(float64(took[len(took)/2])/float64(rig.BenchmarkRoundTrip), unit)
	}
}
