package memory

import (
	"context"
	"runtime/debug"
	"time"

	"github.com/palisade/palisade/internal/util/loop"
)

// giveEvery is how often TuneSmall returns memory to the system. Tune alone does so only when a busy process becomes idle, and a small
// service may never be busy.
const giveEvery = 5 * time.Minute

// smallWeight is tuner.weight for a small service: it counts as busy at a sixteenth of the allocation rate of an agent. Memory is returned
// when a busy process becomes idle, so this also happens after a light load, such as 100 requests a second.
const smallWeight = 16

// TuneSmall is Tune for a small service. It also returns the free parts of the heap to the system every few minutes.
func TuneSmall(ctx context.Context) {
	go tune(ctx, loadInterval, smallWeight, debug.FreeOSMemory)
	for loop.Sleep(ctx, giveEvery) {
		debug.FreeOSMemory()
	}
}
