package memory

import (
	"context"
	"testing"
	"testing/synctest"

	"golang.org/x/sys/unix"
)

func TestOnlyAnIdleProcessIsTrimmed(t *testing.T) {
	var m trimmer
	allocated := uint64(0)
	for _, c := range []struct {
		name          string
		alive, more   uint64 // MiB: live, and allocated since the last update
		heap, program bool
	}{
		{"starting", 8, 30, false, false},
		{"idle for the first time", 8, 1, true, true},
		{"little garbage", 8, 1, false, false},
		{"enough garbage", 8, 1, true, false},
		{"busy", 8, 100, false, false},
		{"idle again", 8, 0, true, false},
		{"large heap", 100, 5, false, false},
	} {
		allocated += c.more << 20
		if heap, program := m.update(c.alive<<20, allocated); heap != c.heap || program != c.program {
			t.Errorf("%s: gives back heap %t and program %t, want %t and %t", c.name, heap, program, c.heap, c.program)
		}
	}
}

func TestTrimGivesTheProgramBack(t *testing.T) {
	t.Setenv("GOGC", "100") // leaves the heap alone
	program := func() int { return memoryOf(t, "Rss") - memoryOf(t, "Anonymous") }
	adviseProgram(unix.MADV_POPULATE_READ)
	before := program()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*trimEvery+trimEvery/2) // in the first interval, other tests may count as load
		defer cancel()
		Trim(ctx)
	})
	if now := program(); now >= before {
		t.Errorf("of %d bytes, the program still has %d in memory", before, now)
	}
}
