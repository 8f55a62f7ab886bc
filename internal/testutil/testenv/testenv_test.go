package testenv

import (
	"bufio"
	"flag"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/testutil/wait"
)

// Two pools with one directory behave like two processes.
func TestThePoolIsNeverOverdrawn(t *testing.T) {
	dir := t.TempDir()
	pools := []*pool{{dir: dir, size: 5}, {dir: dir, size: 5}}
	var used atomic.Int32
	var tests sync.WaitGroup
	for i, cost := range []Slots{4, 2, 2, 3, 1, 4, 5, 1} {
		tests.Go(func() {
			t.Run("test", func(t *testing.T) {
				pools[i%2].take(t, cost)
				if sum := used.Add(int32(cost)); sum > 5 {
					t.Errorf("%d of 5 slots are in use", sum)
				}
				time.Sleep(20 * time.Millisecond) // the test's work
				used.Add(-int32(cost))
			})
		})
	}
	tests.Wait()
}

func TestATestNeverWaitsForItself(t *testing.T) {
	p := &pool{dir: t.TempDir(), size: 2}
	var ended atomic.Bool
	go func() {
		p.take(t, QEMU) // more than the pool has
		p.take(t, Fleet)
		ended.Store(t.Run("subtest", func(t *testing.T) { p.take(t, Fleet) }))
	}()
	wait.Until(t, "the test and its subtest run", ended.Load)
}

func TestIsolatedProgramsShareNoNamesAndLeaveNoProcess(t *testing.T) {
	NeedRoot(t)
	for range 2 {
		cmd := exec.Command("./isolate.sh", "sh", "-ec", "ip netns add same; ip link add same type bridge; setsid sleep 600 & echo up; wait")
		cmd.Stderr = os.Stderr
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			_ = cmd.Process.Kill()
			var closed atomic.Bool
			go func() {
				_, _ = io.ReadAll(out)
				closed.Store(true)
			}()
			wait.Until(t, "no process has the program's output open", closed.Load)
			_ = cmd.Wait()
		})
		if line, err := bufio.NewReader(out).ReadString('\n'); line != "up\n" {
			t.Fatalf("the program prints %q, %v", line, err)
		}
	}
}

var _ = flag.Int("example-seed", 7, "for TestEvidenceHasSeedsAndPressure")

func TestEvidenceHasSeedsAndPressure(t *testing.T) {
	t.Setenv("PALISADE_EVIDENCE", t.TempDir())
	dir, err := Evidence("TestSomething/subtest")
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(dir, "machine.txt"))
	if err != nil || !strings.Contains(string(text), "seed: -example-seed=7\ncpu pressure: ") {
		t.Errorf("%v\n%s", err, text)
	}
}
