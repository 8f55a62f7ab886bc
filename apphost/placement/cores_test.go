//test:race containers start and stop at the same time

package placement

import (
	"context"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestAUnitTakesAllCoresOnlyUnderLoad(t *testing.T) {
	t.Setenv("GOMAXPROCS", "")
	runtime.SetDefaultGOMAXPROCS()
	all := runtime.GOMAXPROCS(0)
	if all == 1 {
		t.Skip("needs two cores")
	}
	synctest.Test(t, func(t *testing.T) {
		var used atomic.Int64
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go tuneCores(ctx, func() time.Duration { return time.Duration(used.Load()) })
		synctest.Wait()
		for i, step := range []struct {
			load  float64
			cores int
		}{{0, 1}, {0.7, 1}, {0.9, all}, {1.8, all}, {0.6, all}, {0.4, 1}} {
			used.Add(int64(step.load * float64(coresEvery)))
			time.Sleep(coresEvery)
			synctest.Wait()
			if got := runtime.GOMAXPROCS(0); got != step.cores {
				t.Errorf("step %d, with a load of %v: %d cores, want %d", i, step.load, got, step.cores)
			}
		}
	})
}

func TestTheOwnersNumberOfCoresStays(t *testing.T) {
	t.Setenv("GOMAXPROCS", "2")
	tuneCores(t.Context(), func() time.Duration {
		t.Fatal("the load is measured, although GOMAXPROCS is set")
		return 0
	})
}
