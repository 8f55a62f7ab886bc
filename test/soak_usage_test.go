package test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
)

// resourceUsage says how much of each resource an agent holds.
type resourceUsage map[string]float64

// allowedGrowth is how much more an agent may hold in the last third of a soak than in the second. The first third fills caches. The disk
// gets the history of each step, and the apps' logs.
var allowedGrowth = resourceUsage{"descriptors": 10, "goroutines": 20, "MiB of heap": 8, "MiB on disk": 16}

// stepsForLevelling is the number of steps below which growth can't be told from noise.
const stepsForLevelling = 30

func (l *lab) resourceUsage(t *testing.T, node string) resourceUsage {
	t.Helper()
	m := l.machine(t, node)
	var disk float64
	if _, err := fmt.Sscan(m.exec(t, "sh", "-c", `du -sm "$0" 2> /dev/null || true`, m.dir("data")), &disk); err != nil {
		t.Fatal(err)
	}
	return resourceUsage{
		"descriptors": l.number(t, node, "process_open_fds"),
		"goroutines":  l.number(t, node, "go_goroutines"),
		"MiB of heap": l.number(t, node, "go_memstats_heap_alloc_bytes") / (1 << 20),
		"MiB on disk": disk,
	}
}

// checkLevelling compares the lowest values of each third of the steps, because a leak raises those, and a burst of work does not.
func checkLevelling(t *testing.T, steps []resourceUsage) {
	t.Helper()
	if len(steps) < stepsForLevelling {
		t.Logf("growth was not judged: that takes %d steps, and there were %d", stepsForLevelling, len(steps))
		return
	}
	third := len(steps) / 3
	for _, resource := range slices.Sorted(maps.Keys(allowedGrowth)) {
		var values []float64
		for _, usage := range steps {
			values = append(values, usage[resource])
		}
		first, second, last := slices.Min(values[:third]), slices.Min(values[third:2*third]), slices.Min(values[2*third:])
		t.Logf("%s: %.0f, %.0f, %.0f", resource, first, second, last)
		if last > second+allowedGrowth[resource] {
			t.Errorf("%s do not level off: %.0f", resource, values)
		}
	}
}
