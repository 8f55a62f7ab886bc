package inventory

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

func TestHealth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h Health
		want := func(problem string) {
			t.Helper()
			if got := h.Failing(); got != problem {
				t.Errorf("it says %q, want %q", got, problem)
			}
		}
		want("no answer yet")
		h.Looking()
		want("no answer yet")
		h.Read()
		want("")
		h.Looking()
		time.Sleep(stuckAfter - time.Second)
		want("")
		time.Sleep(time.Second)
		want("no answer for 2m0s")
		h.Failed(errors.New("no rights"))
		want("no rights")
		h.Looking()
		want("no rights")
		h.Read()
		want("")
	})
}

// healthy is a driver with Health.
type healthy struct {
	driverFunc
	Health
}

func TestSeveralSayWhatFails(t *testing.T) {
	a, b := &healthy{}, &healthy{}
	both := Several(slog.Default(), a, driverFunc(nil), b).(interface{ Failing() string })
	a.Read()
	b.Failed(errors.New("no rights"))
	if s := both.Failing(); s != "no rights" {
		t.Errorf("it says %q", s)
	}
	b.Read()
	if s := both.Failing(); s != "" {
		t.Errorf("it says %q", s)
	}
}
