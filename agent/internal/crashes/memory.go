package crashes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/metrics"
	"time"

	"github.com/palisade/palisade/internal/util/loop"
)

// suspectBytes is the size from which the agent may be leaking: over three times what it needs for 100,000 blocks and 10,000 VMs.
const suspectBytes = 1 << 30

// WatchMemory makes the agent the first choice of the kernel's OOM killer while it is suspiciously large, until ctx ends. A host can run
// out of memory before the unit's MemoryMax is reached, and the unit's OOMScoreAdjust would then sacrifice a VM.
func (r *Recorder) WatchMemory(ctx context.Context) error {
	r.watchMemory(ctx, "/proc/self/oom_score_adj", usedBytes)
	return nil
}

func (r *Recorder) watchMemory(ctx context.Context, scoreFile string, used func() uint64) {
	var usualScore []byte // set while the score is raised
	var suspect bool
	for running := true; running; {
		running = loop.SleepUntilTick(ctx, time.Second)
		var err error
		switch size := used(); {
		case running && size >= suspectBytes:
			if !suspect {
				r.log.Warn("the agent is unusually large; if memory runs out, the kernel ends it before any VM", "bytes", size)
				usualScore, err = os.ReadFile(scoreFile)
				err = errors.Join(err, os.WriteFile(scoreFile, []byte("1000"), 0))
			}
			suspect = true
			r.noteSize(size)
		case suspect && (!running || size < suspectBytes*3/4):
			suspect = false
			err = errors.Join(os.WriteFile(scoreFile, usualScore, 0), r.output.Truncate(0))
		}
		if err != nil {
			r.log.Warn("can't change the agent's OOM score", "err", err)
		}
	}
}

// noteSize writes a crash in advance, because the OOM killer leaves no time for that.
func (r *Recorder) noteSize(size uint64) {
	if r.output.Truncate(0) == nil {
		fmt.Fprintf(r.output, "killed while it used %d MiB of memory\n", size>>20)
	}
}

// usedBytes returns the memory that Go's runtime has from the system, including the stacks of goroutines.
func usedBytes() uint64 {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64() - samples[1].Value.Uint64()
}
