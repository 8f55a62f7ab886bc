package memory

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/loop"
)

const (
	trimEvery   = 5 * time.Second
	trimGarbage = 2 << 20  // bytes that an idle process may allocate before they are collected
	trimHeap    = 32 << 20 // with more live bytes, an extra collection costs too much CPU time for what it frees
)

// Trim keeps an idle agent small, until ctx ends. It runs beside Tune. When the process is idle for the first time, Trim gives back the
// pages of the program's file, many of which only the start has needed. While the process is idle and its heap is small, Trim also collects
// garbage early, unless GOGC is set in the environment.
func Trim(ctx context.Context) {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"}}
	var t trimmer
	for loop.Sleep(ctx, trimEvery) {
		metrics.Read(samples)
		heap, program := t.update(samples[0].Value.Uint64(), samples[1].Value.Uint64())
		if heap && os.Getenv("GOGC") == "" {
			debug.FreeOSMemory()
		}
		if program {
			adviseProgram(unix.MADV_DONTNEED)
		}
	}
}

// trimmer is the state of Trim.
type trimmer struct {
	allocated   uint64 // bytes at the last update
	collectedAt uint64 // value of allocated when the heap was last trimmed
	started     bool   // the process has been idle
}

// update takes the live bytes and the bytes allocated since the start, once in trimEvery. It reports what to give back now.
func (t *trimmer) update(alive, allocated uint64) (heap, program bool) {
	rate := float64(allocated-t.allocated) / trimEvery.Seconds()
	t.allocated = allocated
	if rate >= idleFrom {
		return false, false
	}
	if heap = alive <= trimHeap && allocated-t.collectedAt >= trimGarbage; heap {
		t.collectedAt = allocated
	}
	program, t.started = !t.started, true
	return heap, program
}
