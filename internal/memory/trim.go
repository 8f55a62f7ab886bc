package memory

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/palisade/palisade/internal/loop"
)

const (
	trimEvery   = 5 * time.Second
	trimGarbage = 2 << 20  // bytes that an idle process may allocate before they are collected
	trimHeap    = 32 << 20 // with more live bytes, an extra collection costs too much CPU time for what it frees
)

// Trim keeps an idle agent small, until ctx ends. It runs beside Tune. While the process is idle and its heap is small, Trim collects
// garbage early, unless GOGC is set in the environment.
func Trim(ctx context.Context) {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"}}
	var t trimmer
	for loop.Sleep(ctx, trimEvery) {
		metrics.Read(samples)
		if t.due(samples[0].Value.Uint64(), samples[1].Value.Uint64()) && os.Getenv("GOGC") == "" {
			debug.FreeOSMemory()
		}
	}
}

// trimmer is the state of Trim.
type trimmer struct {
	allocated   uint64 // bytes at the last update
	collectedAt uint64 // value of allocated when the heap was last trimmed
}

// due takes the live bytes and the bytes allocated since the start, once in trimEvery. It reports whether to collect garbage now.
func (t *trimmer) due(alive, allocated uint64) bool {
	rate := float64(allocated-t.allocated) / trimEvery.Seconds()
	t.allocated = allocated
	if rate >= idleFrom || alive > trimHeap || allocated-t.collectedAt < trimGarbage {
		return false
	}
	t.collectedAt = allocated
	return true
}
