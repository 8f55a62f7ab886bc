package memory

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"runtime/debug"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/loop"
)

// giveEvery is how often TuneSmall returns memory to the system. Tune alone does so only when a busy process becomes idle, and a small
// service may never be busy.
const giveEvery = 5 * time.Minute

// smallWeight is tuner.weight for a small service: it counts as busy at a sixteenth of the allocation rate of an agent. Memory is returned
// when a busy process becomes idle, so this also happens after a light load, such as 100 requests a second.
const smallWeight = 16

// TuneSmall is Tune for a small service that is part of a large program. When the service becomes idle, and every few minutes, TuneSmall
// also gives the pages of the program's file back to the system.
func TuneSmall(ctx context.Context) {
	go tune(ctx, loadInterval, smallWeight, giveBack)
	for loop.Sleep(ctx, giveEvery) {
		giveBack()
	}
}

// giveBack returns memory to the system: free parts of the heap, and the pages of the program's file. The system reads a page again when it
// is needed. After the start of a large program, most pages are never needed again.
func giveBack() {
	debug.FreeOSMemory()
	adviseProgram(unix.MADV_DONTNEED)
}

// adviseProgram advises the system about those pages of the program that equal its file. It does no harm if the system ignores the advice.
func adviseProgram(advice int) {
	self, err := os.Readlink("/proc/self/exe")
	if err != nil {
		return
	}
	maps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		return
	}
	var begin, end uintptr // of the mapping that is being read, if it belongs to the program's file and is read-only
	for line := range bytes.Lines(maps) {
		f := bytes.Fields(line)
		switch {
		case len(f) == 6 && bytes.Contains(f[0], []byte("-")):
			begin, end = 0, 0
			if string(f[5]) == self && !bytes.Contains(f[1], []byte("w")) {
				_, _ = fmt.Sscanf(string(f[0]), "%x-%x", &begin, &end)
			}
		case len(f) == 3 && string(f[0]) == "Anonymous:" && string(f[1]) == "0" && end > begin: // otherwise some pages differ from the file
			_, _, _ = unix.Syscall(unix.SYS_MADVISE, begin, end-begin, uintptr(advice))
		}
	}
}
