package place

import (
	"context"
	"os"
	"runtime"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/loop"
)

const (
	// coresEvery is how often the load is measured, and so about how long a sudden rush has only one core.
	coresEvery = 200 * time.Millisecond
	// Loads, in cores, at which a unit takes all cores and goes back to one. The same requests cost half as much again on several cores,
	// so a change does not cause the opposite one.
	allCoresFrom = 0.8
	oneCoreBelow = 0.5

	// Timer slacks: how much later than asked the kernel may wake a thread, see PR_SET_TIMERSLACK(2const). Go's monitor thread wakes every
	// 20 µs while anything runs, and takes the only core from a system call that lasts longer, as sending a packet does. With the long
	// slack it leaves such calls alone, and wakes a hundred times a second instead of once for each request. But a call that really blocks
	// holds up the others for as much as 20 ms. On several cores the scheduler itself sleeps for microseconds, and needs the usual slack.
	usualSlack = 50 * time.Microsecond
	longSlack  = 10 * time.Millisecond
)

// TuneCores keeps this process on one core at a time while that is enough, until ctx ends. A request passes a dozen goroutines, one after
// the other. With a second core, most of these steps wake a second thread, which then finds nothing to do. If GOMAXPROCS is set in the
// environment, TuneCores changes nothing.
func TuneCores(ctx context.Context) { tuneCores(ctx, processorTime) }

func tuneCores(ctx context.Context, used func() time.Duration) {
	if os.Getenv("GOMAXPROCS") != "" {
		return
	}
	defer useAllCores()
	one := false
	for begin, before := time.Now(), used(); loop.Sleep(ctx, coresEvery); {
		now, after := time.Now(), used()
		switch load := float64(after-before) / float64(now.Sub(begin)); {
		case one && load >= allCoresFrom:
			one = false
			useAllCores()
		case !one && load < oneCoreBelow:
			one = true
			useOneCore()
		}
		begin, before = now, after
	}
}

func useOneCore() {
	runtime.GOMAXPROCS(1)
	setSlack(longSlack)
}

func useAllCores() {
	setSlack(usualSlack)
	runtime.SetDefaultGOMAXPROCS()
}

// setSlack sets the timer slack of all threads. New threads and processes inherit it. After an error, requests only take a little longer.
func setSlack(slack time.Duration) {
	threads, _ := os.ReadDir("/proc/self/task")
	for _, t := range threads {
		_ = os.WriteFile("/proc/"+t.Name()+"/timerslack_ns", strconv.AppendInt(nil, slack.Nanoseconds(), 10), 0)
	}
}

// processorTime returns the CPU time that this process has used.
func processorTime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &t) // every Linux has this clock
	return time.Duration(t.Nano())
}
