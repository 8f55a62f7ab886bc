package testenv

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/testutil/tier"
)

// Slots is the share of the machine that a test needs.
type Slots int

// What tests cost. A browser and a QEMU machine include the fleet that they are used with.
const (
	OneNode Slots = 1
	Fleet   Slots = 2
	Browser Slots = 2
	Kernel  Slots = 2 // a single QEMU machine that runs tests by itself
	Crowd   Slots = 3 // a fleet with dozens of flows
	QEMU    Slots = 3

	// WholePool is for a fleet with dozens of agents.
	WholePool Slots = math.MaxInt

	// Agents and probes use the CPU for as long as their test lasts. So with more tests at a time, all of them together take longer.
	slotsPerCore = 2
	sparePerCore = 4 // see pool.spare
)

// pool is a semaphore for all processes of a machine. Each slot is a lock on a file, so a process that is killed loses its slots.
type pool struct {
	dir  string
	size int
	// spare slots are given out only while the machine has CPU time left, because many tests mostly wait.
	spare int

	queue   sync.Mutex // only one test of this process waits at a time, so that the processes take turns
	holders sync.Map   // names of the tests that have slots
}

//nolint:gochecknoglobals // one for the process
var machinePool = &pool{dir: "/run/palisade-tests", size: slotsPerCore * runtime.NumCPU(), spare: sparePerCore * runtime.NumCPU()}

// Take waits for free slots in the machine's pool, and holds them until the test ends. It calls NeedRoot, and also skips the test in a
// plain go test. Call it after t.Parallel.
//
// A test that has slots, or whose parent has, gets no more: two tests that wait for each other's slots would never end.
func Take(t testing.TB, cost Slots) {
	t.Helper()
	NeedRoot(t)
	needRequest(t)
	machinePool.take(t, cost)
}

func (p *pool) take(t testing.TB, cost Slots) {
	t.Helper()
	for name := t.Name(); name != "."; name = path.Dir(name) {
		if _, holds := p.holders.Load(name); holds {
			return
		}
	}
	begin := time.Now()
	slots, err := p.acquire(t, min(int(cost), p.size))
	p.holders.Store(t.Name(), nil)
	t.Cleanup(func() {
		p.holders.Delete(t.Name())
		for _, slot := range slots {
			_ = slot.Close()
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Attr("queued", fmt.Sprintf("%.1f", time.Since(begin).Seconds())) // test/run.sh subtracts it from the test's time
	tier.SkipIfLate(t)
}

// acquire returns n locked files, or fewer after an error or if the test is late. Only the first in the queue collects slots, so cheap
// tests can't starve costly ones.
func (p *pool) acquire(t testing.TB, n int) (slots []*os.File, err error) {
	p.queue.Lock()
	defer p.queue.Unlock()
	if err := os.MkdirAll(p.dir, 0o755); err != nil {
		return nil, err
	}
	turn, err := p.lock("queue", 0)
	if err != nil {
		return nil, err
	}
	defer turn.Close()
	load := newLoadMeter()
	for !tier.IsLate(t) {
		usable := p.size
		if load.wasLow() {
			usable += p.spare
		}
		for i := range usable {
			slot, err := p.lock(fmt.Sprint("slot-", i), unix.LOCK_NB)
			if errors.Is(err, unix.EWOULDBLOCK) {
				continue
			} else if err != nil {
				return slots, err
			}
			slots = append(slots, slot)
			if len(slots) == n {
				return slots, nil
			}
		}
		time.Sleep(50 * time.Millisecond)
	}
	return slots, nil
}

func (p *pool) lock(name string, flags int) (*os.File, error) {
	file, err := os.OpenFile(filepath.Join(p.dir, name), os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(file.Fd()), unix.LOCK_EX|flags); err != nil {
		_ = file.Close()
		return nil, fmt.Errorf("lock %s: %w", file.Name(), err)
	}
	return file, nil
}
