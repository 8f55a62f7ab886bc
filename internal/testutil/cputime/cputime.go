// Package cputime lets tests and benchmarks measure work. Unlike real time, processor time does not pass while other programs run.
package cputime

import (
	"time"

	"golang.org/x/sys/unix"
)

// Used returns the processor time of all threads of this process, including their time in the kernel. A test that uses it must not be
// parallel.
func Used() time.Duration {
	var used unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &used) // fails only for an unknown clock
	return time.Duration(used.Nano())
}
