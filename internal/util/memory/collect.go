package memory

import (
	"runtime/debug"
	"runtime/metrics"
)

// LimitGarbage frees garbage now if there is much of it. Code that handles buffers of many megabytes calls it between its steps, because
// Tune would let garbageBytes pile up on top of them. A large heap is collected no more often than Tune does it.
func LimitGarbage() {
	const tolerated = 12 << 20
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(samples)
	live, used := samples[0].Value.Uint64(), samples[1].Value.Uint64()
	if used > live+max(tolerated, live*gcPercentLeast/100) {
		debug.FreeOSMemory()
	}
}
