package logstore

import (
	"bytes"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/testutil/crashtest"
)

// TestSlowACrashAfterEveryWrite: after a kill or a power cut at any point, the store opens with everything that it has acknowledged. The
// interrupted step has happened completely or not at all, and the log accepts further entries.
//
//test:norace it would take too long with the race detector
func TestSlowACrashAfterEveryWrite(t *testing.T) {
	if name := os.Getenv("CRASH_WORKLOAD"); name != "" {
		runWorkload(t, name, os.Getenv("CRASH_DIR"))
	}
	for _, name := range []string{"votes", "log", "snapshots", "replacement"} {
		t.Run(name, func(t *testing.T) {
			r := newRecording(t, t.TempDir())
			r.run(name, func() bool { return true })
			r.verify()
		})
	}
}

// TestSlowACrashDuringTheRepair: the process is killed at each point of a rotation, and the next one crashes at each point of its start.
//
//test:norace it would take too long with the race detector
func TestSlowACrashDuringTheRepair(t *testing.T) {
	for kill, finished := 1, false; !finished && !t.Failed(); kill++ {
		dir := t.TempDir()
		s := openSmall(t, dir)
		must(t, appendBatch(s, 1, 10), s.Close())
		r, calls := newRecording(t, dir), 0
		finished = r.run("rotation", func() bool {
			if len(r.states()) > 0 {
				calls++
			}
			return calls < kill
		})
		r.crashes = nil // TestSlowACrashAfterEveryWrite covers these
		r.run("restart", func() bool { return true })
		r.verify()
	}
}

func TestACrashWhileATornWriteIsErased(t *testing.T) {
	dir := t.TempDir()
	s := openSmall(t, dir)
	must(t, appendBatch(s, 1, 10), appendBatch(s, 1, 3000), s.Close())
	path := onlySegment(t, s.Where())
	torn, err := os.ReadFile(path)
	must(t, err)
	clear(torn[2048:2560])
	must(t, os.WriteFile(path, torn, 0o600), openSmall(t, dir).Close())
	if kept, err := os.ReadFile(path); err != nil || !bytes.Equal(kept, torn) {
		t.Fatalf("opening the store has changed its log: %v", err)
	}
	r := newRecording(t, dir)
	r.run("restart", func() bool { return true })
	r.verify()
}

// recording has the crashes that are possible while workloads run in a data directory.
type recording struct {
	t       *testing.T
	dir     string
	disk    *crashtest.Disk
	output  *os.File
	calls   int
	crashes []crash
}

type crash struct {
	crashtest.Crash
	call  int
	steps int // how many had been acknowledged
}

func newRecording(t *testing.T, dir string) *recording {
	output, err := os.Create(filepath.Join(t.TempDir(), "output"))
	must(t, err)
	t.Cleanup(func() { _ = output.Close() })
	return &recording{t: t, dir: dir, disk: crashtest.NewDisk(t, dir), output: output}
}

// states returns what the store held after each step so far.
func (r *recording) states() []string {
	text, err := os.ReadFile(r.output.Name())
	must(r.t, err)
	return strings.FieldsFunc(string(text), func(c rune) bool { return c == '\n' })
}

// run records a workload until it ends, or until proceed returns false.
func (r *recording) run(workload string, proceed func() bool) (finished bool) {
	cmd := exec.Command(os.Args[0], "-test.run=^TestSlowACrashAfterEveryWrite$")
	cmd.Env = append(os.Environ(), "CRASH_WORKLOAD="+workload, "CRASH_DIR="+r.dir)
	cmd.Stdout, cmd.Stderr = r.output, os.Stderr
	return r.disk.Run(cmd, func() bool {
		r.calls++
		steps := len(r.states())
		for _, c := range r.disk.Crashes() {
			if !slices.ContainsFunc(r.crashes, func(known crash) bool { return known.steps == steps && maps.Equal(known.Image, c.Image) }) {
				r.crashes = append(r.crashes, crash{Crash: c, call: r.calls, steps: steps})
			}
		}
		return proceed()
	})
}

func (r *recording) verify() {
	t, states := r.t, r.states()
	if t.Failed() || len(states) < 2 || len(r.crashes) < len(states) {
		t.Fatalf("%d crashes were recorded; output:\n%s", len(r.crashes), strings.Join(states, "\n"))
	}
	dir, err := os.MkdirTemp("/dev/shm", "palisade-crash-") // the crash is over, so real syncs would only cost time
	must(t, err)
	defer func() { _ = os.RemoveAll(dir) }()
	for _, c := range r.crashes {
		c.verify(t, filepath.Join(dir, "data"), states[max(c.steps-1, 0):min(c.steps+1, len(states))])
	}
	t.Logf("%d system calls, %d different crashes", r.calls, len(r.crashes))
}

func (c crash) verify(t *testing.T, dir string, allowed []string) {
	defer func() {
		if t.Failed() {
			t.Logf("after %s at call %d, step %d, with the files %q", c.Kind, c.call, c.steps, slices.Sorted(maps.Keys(c.Image)))
		}
	}()
	c.Image.Restore(t, dir)
	s := openSmall(t, dir)
	got := describe(t, s)
	if c.steps == 0 { // a store that is torn while it is created may be replaced by a gated one; an empty store does not vote anyway
		got = strings.Replace(got, "gated true", "gated false", 1)
	}
	if !slices.Contains(allowed, got) {
		t.Fatalf("the store has\n%s\nwant one of\n%s\nset aside: %v", got, strings.Join(allowed, "\n"), ListAside(s.Where()))
	}
	for _, size := range []int{600, smallSegment} {
		must(t, appendBatch(s, 9, size))
		want := describe(t, s)
		must(t, s.Close())
		s = openSmall(t, dir)
		if got := describe(t, s); got != want {
			t.Fatalf("after an append and a restart, the store has\n%s\nwant\n%s", got, want)
		}
	}
	must(t, s.Close())
}
