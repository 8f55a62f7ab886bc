package supervise

import (
	"context"
	"log/slog"
	"runtime/pprof"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func newTestScope() *Scope { return NewScope("demo", slog.New(slog.DiscardHandler)) }

func TestAPanicOfTheCoreIsNotRecovered(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("the panic was swallowed")
		}
	}()
	defer Recover(t.Context())
	panic("a bug in the core")
}

func TestGoroutinesCarryTheNameOfTheirFeature(t *testing.T) {
	var profile strings.Builder
	_, err := Call(t.Context(), newTestScope(), Callback{Takes: UntilCanceled},
		func(context.Context) (int, error) { return 0, pprof.Lookup("goroutine").WriteTo(&profile, 1) })
	if err != nil || !strings.Contains(profile.String(), `"feature":"demo"`) {
		t.Errorf("%v: %s", err, &profile)
	}
}

func TestOnlyTicksWithoutProgressMakeWorkStuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestScope()
		ctx, cancel := s.Bind(t.Context())
		defer cancel()
		ctx, done := Watch(ctx, "round", 2*time.Second)
		want := func(when, want string) {
			if got := strings.Join(s.Tick(), ","); got != want {
				t.Errorf("%s: %q is stuck, want %q", when, got, want)
			}
		}
		time.Sleep(time.Hour)
		want("after a pause of the process", "")
		Progress(ctx)
		want("after progress", "")
		want("at the deadline", "round")
		done()
		want("after the round", "")
	})
}

func TestAHungCallbackDelaysOnlyItsFirstCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, release, began := newTestScope(), make(chan int), time.Now()
		call := func() error {
			_, err := Call(t.Context(), s, Callback{Name: "check"}, func(context.Context) (int, error) { return <-release, nil })
			return err
		}
		for range 10 {
			if err := call(); err == nil || time.Since(began) != Grace {
				t.Errorf("%v after %v", err, time.Since(began))
			}
		}
		close(release)
		synctest.Wait()
		if err := call(); err != nil {
			t.Errorf("after the hang: %v", err)
		}
	})
}
