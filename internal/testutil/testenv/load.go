package testenv

import (
	"fmt"
	"os"
	"time"
)

// loadMeter tells whether the machine has idle CPU time. Niced processes count as load: with autogroup scheduling (see isolate.sh), nice
// has no effect between sessions, so they still take CPU time from the agents.
type loadMeter struct {
	since       time.Time
	left, total uint64 // clock ticks of all cores since the boot; 0 if they can't be read
}

func newLoadMeter() *loadMeter {
	var user, nice, system, idle, iowait, irq, softirq, steal uint64
	stat, _ := os.ReadFile("/proc/stat")
	_, _ = fmt.Sscanf(string(stat), "cpu %d %d %d %d %d %d %d %d", &user, &nice, &system, &idle, &iowait, &irq, &softirq, &steal)
	left := idle + iowait
	return &loadMeter{since: time.Now(), left: left, total: left + user + nice + system + irq + softirq + steal}
}

// wasLow reports whether a second has just ended in which more than a fifth of the CPU time was left.
func (m *loadMeter) wasLow() bool {
	if time.Since(m.since) < time.Second {
		return false
	}
	before := *m
	*m = *newLoadMeter()
	return 5*(m.left-before.left) > m.total-before.total
}
