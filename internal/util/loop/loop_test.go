package loop

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestSleepEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		start := time.Now()
		if !Sleep(ctx, time.Second) || time.Since(start) != time.Second {
			t.Fatalf("slept for %s, want 1s", time.Since(start))
		}
		if Sleep(ctx, time.Hour) || time.Since(start) != time.Minute {
			t.Fatalf("Sleep returned after %s, want false after 1m, when the context ended", time.Since(start))
		}
	})
}

func TestWakeNeverBlocks(t *testing.T) {
	c := make(chan struct{}, 1)
	Wake(c)
	Wake(c)
	<-c
	select {
	case <-c:
		t.Fatal("two calls woke the reader twice")
	default:
	}
}

func TestSleepUntilTick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(130 * time.Millisecond)
		start := time.Now()
		if !SleepUntilTick(t.Context(), 100*time.Millisecond) || time.Since(start) != 70*time.Millisecond {
			t.Fatalf("waited for %s, want 70ms until the next multiple of 100ms", time.Since(start))
		}
	})
}
