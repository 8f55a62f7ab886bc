package sense

import (
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
)

// NewWithCounters returns the feature for a node without a kernel. read returns the counters of the tap with an index in taps.
func NewWithCounters(taps []string, read func(tap int) count.Counts) feature.Feature {
	c := &fakeCounters{place: map[string]int{}, read: read}
	for i, tap := range taps {
		c.place[tap] = i
	}
	return newFeature(func(*feature.Node, string) counterReader { return c })
}

type fakeCounters struct {
	place map[string]int
	read  func(tap int) count.Counts
}

func (c *fakeCounters) Read(*layout) (*readings, error) {
	all := make([]reading, len(c.place))
	for i := range all {
		all[i] = reading{index: i + 1, whole: true, Counts: c.read(i)}
	}
	return &readings{place: c.place, all: all}, nil
}

func (c *fakeCounters) ReadWithin(l *layout) (*readings, error) { return c.Read(l) }

func (*fakeCounters) Uplinks(time.Time, map[string]detect.Spot) (map[string]uplinkReading, error) {
	return map[string]uplinkReading{}, nil
}

func (*fakeCounters) Close() {}
