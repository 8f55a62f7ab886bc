//test:race triggers wake loops from any goroutine

package reconcile

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"runtime/metrics"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
)

// neighbour is one more loop on the fixture's node.
type neighbour struct {
	rounds atomic.Int64
	read   atomic.Uint64 // the log index of the state that its last round saw
	stop   func()
}

func (f *fixture) startNeighbour(l Loop) *neighbour {
	n := &neighbour{}
	l.Node = &feature.Node{View: f.store.View, Watch: f.store.Watch, Log: slog.New(slog.DiscardHandler)}
	l.Reconcile = func(context.Context) (time.Duration, error) {
		n.rounds.Add(1)
		n.read.Store(f.store.View().Index())
		return Idle, nil
	}
	ctx, stop := context.WithCancel(f.Context())
	n.stop = stop
	go func() { _ = f.monitor.Observe("demo", feature.Loop{Name: "neighbour", Run: l.Run})(ctx) }()
	return n
}

// sampledWakeUps returns how often Go's scheduler has run a goroutine that was waiting. The runtime counts only a fixed share of them.
func sampledWakeUps() (count uint64) {
	sample := []metrics.Sample{{Name: "/sched/latencies:seconds"}}
	metrics.Read(sample)
	for _, n := range sample[0].Value.Float64Histogram().Counts {
		count += n
	}
	return count
}

func TestAWriteDoesNotWakeUnconcernedLoops(t *testing.T) {
	wakeUpsWith := func(loops int) (count uint64) {
		inVirtualTime(t, func(f *fixture) {
			for range loops {
				f.startNeighbour(Loop{Kinds: []string{"rule"}})
			}
			synctest.Wait()
			// The count includes the garbage collector's goroutines, which can yield thousands of times in a row on a busy machine. That
			// only adds to the count, so the lowest of several is the most accurate.
			count = math.MaxUint64
			for range 10 {
				before := sampledWakeUps()
				for range 50 {
					f.put("other")
					synctest.Wait()
				}
				count = min(count, sampledWakeUps()-before)
			}
		})
		return count
	}
	if few, many := wakeUpsWith(2), wakeUpsWith(200); few == 0 || many > 10*few {
		t.Errorf("%d wake-ups with 200 loops, %d with 2", many, few)
	}
}

func TestLoopsThatComeAndGoMissNoWrite(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		random := rand.New(rand.NewPCG(1, 2))
		kind := func(i int) string { return fmt.Sprintf("kind%d", i) }
		var loops [3]*neighbour
		var written [len(loops)]uint64
		for i := range loops {
			loops[i] = f.startNeighbour(Loop{Kinds: []string{kind(i)}})
		}
		for step := range 1000 {
			for range 1 + random.IntN(6) { // these steps race with the loops
				i := random.IntN(len(loops))
				if random.IntN(3) == 0 {
					loops[i].stop()
					loops[i] = f.startNeighbour(Loop{Kinds: []string{kind(i)}})
					continue
				}
				f.put(kind(i))
				written[i] = f.store.View().Index()
			}
			synctest.Wait()
			for i, l := range loops {
				if read := l.read.Load(); read < written[i] {
					f.Fatalf("step %d: loop %d has read index %d, but its object was written at %d", step, i, read, written[i])
				}
			}
		}
	})
}

func TestARestoreStartsARoundOfEveryLoop(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		var snapshot bytes.Buffer
		if err := f.store.View().WriteSnapshot(&snapshot); err != nil {
			f.Fatal(err)
		}
		a, b := f.startNeighbour(Loop{Kinds: []string{"a"}}), f.startNeighbour(Loop{Kinds: []string{"b"}})
		synctest.Wait()
		f.put("a")
		synctest.Wait()
		if err := f.store.Restore(&snapshot); err != nil {
			f.Fatal(err)
		}
		synctest.Wait()
		if a.rounds.Load() != 3 || b.rounds.Load() != 2 {
			f.Errorf("%d and %d rounds, want 3 and 2", a.rounds.Load(), b.rounds.Load())
		}
	})
}

func TestPauseLimitsTheCallsOfWhile(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		var calls atomic.Int64
		f.start(Loop{Every: time.Hour, Pause: time.Second, While: func(view *fsm.View) bool {
			calls.Add(1)
			return HasObjects("rule")(view)
		}})
		calls.Store(0)
		for range 95 {
			f.put("other")
			f.expect("not in use", 100*time.Millisecond, 0)
		}
		if got := calls.Load(); got != 10 {
			f.Errorf("While was called %d times in 9.5 s, want 10", got)
		}
		f.put("rule")
		f.expect("switched on during the pause", time.Second, 1)
	})
}
