package placement

import (
	"context"
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/util/loop"
)

const (
	// coresEvery is how often the load is measured, and so about how long a sudden rush has only one core.
	coresEvery = 200 * time.Millisecond
	// The loads, in cores, at which a unit switches to all cores and back to one. The same requests cost 50% more CPU time on several
	// cores, so the gap between the two keeps the unit from flapping.
	allCoresFrom = 0.8
	oneCoreBelow = 0.5
)

// TuneCores keeps this process on one core at a time while that is enough, until ctx ends. A request passes a dozen goroutines, one after
// the other. With a second core, most of these steps wake a second thread, which then finds nothing to do. If GOMAXPROCS is set in the
// environment, TuneCores changes nothing.
func TuneCores(ctx context.Context) { tuneCores(ctx, processorTime) }

func tuneCores(ctx context.Context, used func() time.Duration) {
	if os.Getenv("GOMAXPROCS") != "" {
		return
	}
	defer runtime.SetDefaultGOMAXPROCS()
	one := false
	for begin, before := time.Now(), used(); loop.Sleep(ctx, coresEvery); {
		now, after := time.Now(), used()
		switch load := float64(after-before) / float64(now.Sub(begin)); {
		case one && load >= allCoresFrom:
			one = false
			runtime.SetDefaultGOMAXPROCS()
		case !one && load < oneCoreBelow:
			one = true
			runtime.GOMAXPROCS(1)
		}
		begin, before = now, after
	}
}

// processorTime returns the CPU time that this process has used.
func processorTime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &t) // every Linux has this clock
	return time.Duration(t.Nano())
}
