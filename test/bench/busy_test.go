package main

import (
	"slices"
	"testing"
	"time"
)

func TestWaitsCountWhatAStallKeptFromBeingAsked(t *testing.T) {
	const ms = time.Millisecond
	span := func(begin, end time.Duration) interval { return interval{time.Time{}.Add(begin), time.Time{}.Add(end)} }
	got := waitsOf([]interval{span(0, 3*ms), span(100*ms, 150*ms), span(200*ms, 300*ms)}, []interval{span(190*ms, 296*ms)})
	if want := []time.Duration{3 * ms, 50 * ms, 30 * ms, 10 * ms, 4 * ms}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}
