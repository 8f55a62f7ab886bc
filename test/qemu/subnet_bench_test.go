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
