package soak

import (
	"testing"

	"github.com/palisade/palisade/internal/testutil/probe"
)

// TestTrail: for a flow that has fallen silent, the trail has the places where its packets and their echoes were last seen, the latest one
// last.
func TestTrail(t *testing.T) {
	at := func(seconds int64) int64 { return seconds * 1e9 }
	traffic := traffic{frames: map[string][]probe.Frame{
		"node-1":  {{Stream: 7, Tap: true, At: at(3)}, {Stream: 7, At: at(2)}, {Stream: 8, From: true, At: at(9)}},
		"outside": {{Stream: 7, At: at(1)}, {Stream: 7, At: at(5)}},
	}}
	want := "; to the guest on node-1 until " + clock(at(2)) + "; to the guest, at its interface on node-1 until " + clock(at(3)) +
		"; to the guest on outside until " + clock(at(5))
	if got := traffic.trail(7); got != want {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}
