package tunnel

import (
	"math"
	"runtime/debug"
	"sync"
)

// deviceHeap is what a device takes from the heap for its buffers. Most of them are never touched, so the system provides no memory for
// them. But Go's memory limit counts them, so each device raises the limit by deviceHeap. Otherwise the garbage collector would soon run
// all the time.
const deviceHeap = 26 << 20

var limit sync.Mutex //nolint:gochecknoglobals // for what the whole process has

// allow raises the memory limit of this process by this number of bytes, if the process has a limit. A negative number lowers it.
func allow(more int64) {
	limit.Lock()
	defer limit.Unlock()
	if now := debug.SetMemoryLimit(-1); now != math.MaxInt64 {
		debug.SetMemoryLimit(now + more)
	}
}
