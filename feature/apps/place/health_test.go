package place

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/feature/apps/hostapi"
)

func TestHealthFollowsTheAnswersOfAnApp(t *testing.T) {
	failure := errors.New("status 500")
	hang := func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
	fail := func(context.Context) error { return failure }
	for name, c := range map[string]struct {
		from, until time.Duration // when the app is unwell
		unwell      func(context.Context) error
		want        []string
	}{
		"warms up":       {0, 40 * time.Second, fail, []string{"starting", "running"}},
		"never works":    {0, time.Hour, fail, []string{"starting", "restarted"}},
		"fails a moment": {time.Minute, time.Minute + 7*time.Second, fail, []string{"running", "sick", "running"}},
		"fails for good": {time.Minute, time.Hour, fail, []string{"running", "sick", "restarted"}},
		"hangs":          {time.Minute, time.Hour, hang, []string{"running", "sick", "restarted"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			usual := requestCheck(&Back{}, nil)
			usual.run = func(ctx context.Context) error {
				if age := time.Since(began); age >= c.from && age < c.until {
					return c.unwell(ctx)
				}
				return nil
			}
			if got := statesOf(t, usual); !slices.Equal(got, c.want) {
				t.Errorf("an app that %s is %q, want %q", name, got, c.want)
			}
		})
	}
}

// statesOf returns the states that an app goes through in ten minutes.
func statesOf(t *testing.T, c check) (states []string) {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	results, ended := make(chan health), make(chan error)
	go func() {
		ended <- checker{listening: func() error { return nil }, check: func() check { return c }}.run(ctx, results)
	}()
	for {
		select {
		case h := <-results:
			if h.sick {
				h.state = hostapi.State("sick")
			}
			states = slices.Compact(append(states, string(h.state)))
		case err := <-ended:
			if err != nil {
				states = append(states, "restarted")
			}
			return states
		}
	}
}
