package placement

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
)

func TestHealthFollowsTheAnswersOfAnApp(t *testing.T) {
	failure := errors.New("connection reset")
	notReady := func(context.Context) error { return notReadyError{errors.New("status 500")} }
	hang := func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
	fail := func(context.Context) error { return failure }
	slow := func(context.Context) error { time.Sleep(3 * time.Second); return nil }
	for name, c := range map[string]struct {
		from, until time.Duration // when the app is unwell
		unwell      func(context.Context) error
		want        []string
	}{
		"warms up":       {0, 40 * time.Second, fail, []string{"starting", "running"}},
		"never works":    {0, 9 * time.Minute, fail, []string{"starting", "restarted"}},
		"fails a moment": {time.Minute, time.Minute + 7*time.Second, fail, []string{"running", "sick", "running"}},
		"fails for good": {time.Minute, 9 * time.Minute, fail, []string{"running", "sick", "restarted"}},
		"is not ready":   {time.Minute, 5 * time.Minute, notReady, []string{"running", "sick", "running"}},
		"is never ready": {0, 9 * time.Minute, notReady, []string{"starting", "restarted"}},
		"fails alone":    {time.Minute, 9 * time.Minute, notReady, []string{"running", "sick", "restarted"}},
		"never recovers": {time.Minute, time.Hour, notReady, []string{"running", "sick", "restarted"}},
		"is always slow": {0, time.Hour, slow, []string{"starting", "running"}},
		"becomes slow":   {time.Minute, time.Minute + 5*time.Second, slow, []string{"running", "sick", "running"}},
		"hangs":          {time.Minute, 9 * time.Minute, hang, []string{"running", "sick", "restarted"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			usual := new(healthRequests).check(&Replica{})
			usual.run = func(ctx context.Context) error {
				if age := time.Since(began); age >= c.from && age < c.until {
					return c.unwell(ctx)
				}
				return nil
			}
			if got := statesOf(t, usual, name == "fails alone"); !slices.Equal(got, c.want) {
				t.Errorf("an app that %s is %q, want %q", name, got, c.want)
			}
		})
	}
}

// statesOf returns the states that an app goes through in half an hour.
func statesOf(t *testing.T, c check, alone bool) (states []string) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute)
	defer cancel()
	results, ended := make(chan health), make(chan error)
	go func() {
		k := checker{listening: func() error { return nil }, check: func() check { return c }, sickAlone: func() bool { return alone }}
		ended <- k.run(ctx, results)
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

func TestTheHealthCheckAsksWithANameThatTheAppAccepts(t *testing.T) {
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Host == "shop.example.org" && r.Header.Get("X-Forwarded-Proto") == "https" {
			w.WriteHeader(http.StatusInternalServerError)
		} else {
			w.WriteHeader(http.StatusBadRequest)
		}
	}))
	defer app.Close()
	requests := healthRequests{dial: func(ctx context.Context, _ netip.AddrPort) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", app.Listener.Addr().String())
	}}
	want := &Replica{Back: hostapi.Back{Health: hostapi.HealthAuto, Addresses: make([]netip.Prefix, 1)}}
	if err := requests.check(want).run(t.Context()); err != nil {
		t.Errorf("a version from an earlier build: %v", err)
	}
	want.HealthOrigins = []string{"https://other.example.org", "https://shop.example.org"}
	if err := requests.check(want).run(t.Context()); !errors.As(err, new(notReadyError)) {
		t.Errorf("a version that fails for visitors: %v", err)
	}
}
