package fleet

import (
	"os"
	"time"
)

// emulated reports whether this program runs in the emulated VM of make demo, which is many times slower than a real machine.
func emulated() bool { return os.Getenv("PALISADE_DEMO_EMULATED") != "" }

// pace adapts a wait to the emulated VM. Frequent polls would there take the CPU from the work that they wait for.
func pace(limit, step time.Duration) (time.Duration, time.Duration) {
	if emulated() {
		return 5 * limit, max(step, 500*time.Millisecond)
	}
	return limit, step
}

// enrollCommand returns the command line for palisade init or join. Their check of the machine loads eBPF programs, which takes very long
// in the emulated VM, whose kernel is known anyway.
func (n Node) enrollCommand(argv ...string) []string {
	if emulated() {
		argv = append(argv, "--skip-check")
	}
	return n.enter(argv...)
}
