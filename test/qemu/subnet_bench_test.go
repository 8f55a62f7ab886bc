package qemu

import (
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
)

// BenchmarkMoves measures live migrations within a segment and between two. "make bench" prints the figures.
func BenchmarkMoves(b *testing.B) {
	l := ownLab(b, fleet.Options{Nodes: 3, Segments: 2})
	l.BenchmarkMoves(b, "node-2", "node-3", fleet.Unmanaged)
}

// BenchmarkDistance measures how much longer a live migration pauses over a long path.
func BenchmarkDistance(b *testing.B) {
	ownLab(b, fleet.Options{Nodes: 2, Segments: 2}).BenchmarkDistantMoves(b, "node-2")
}
