package placement

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/apphost/hostapi"
)

// healthRequests checks one container over HTTP, one check at a time.
type healthRequests struct {
	dial func(context.Context, netip.AddrPort) (net.Conn, error)
	// chosen is the origin with which the last check has passed, while the app had these origins. Apps log each name that they refuse, so
	// the others are not tried again.
	chosen  string
	origins []string
}

// check requests a path from the app. The path of HealthAuto may well not exist, so only a server error fails that check.
func (h *healthRequests) check(want *Replica) check {
	path, firstError := want.Health, http.StatusBadRequest
	if path == hostapi.HealthAuto {
		path, firstError = "/", http.StatusInternalServerError
	}
	timeout := hostapi.TimeoutOf(want.Timeout)
	run := func(ctx context.Context) error {
		origin, status, err := h.firstAccepted(ctx, want, path)
		h.chosen = ""
		switch {
		case errors.Is(err, context.DeadlineExceeded):
			return fmt.Errorf("the app has not answered GET %s within %v", path, timeout)
		case err != nil:
			return fmt.Errorf("the app does not answer GET %s: %w", path, err)
		case status >= firstError:
			return notReadyError{fmt.Errorf("the app answers GET %s with the status %d", path, status)}
		}
		h.chosen, h.origins = origin, want.HealthOrigins
		return nil
	}
	return check{run: run, every: checkEvery, timeout: timeout, slow: slowAfter, warmUp: warmUpTime, sickFor: sickTime}
}

// firstAccepted returns the first answer that is not a 4xx, with which servers refuse a host name that they do not know. If there is none,
// it returns the answer for the first origin.
func (h *healthRequests) firstAccepted(ctx context.Context, want *Replica, path string) (origin string, status int, err error) {
	origins := append(slices.Clone(want.HealthOrigins), "http://localhost")
	if h.chosen != "" && slices.Equal(h.origins, want.HealthOrigins) {
		origins = []string{h.chosen}
	}
	firstStatus := 0
	for _, origin = range origins {
		status, err = h.get(ctx, want, origin+path)
		if refused := status >= http.StatusBadRequest && status < http.StatusInternalServerError; !refused {
			return origin, status, err
		}
		firstStatus = cmp.Or(firstStatus, status)
	}
	return origins[0], firstStatus, nil
}

// get sends the request that a front would send for a visitor of this URL.
func (h *healthRequests) get(ctx context.Context, want *Replica, target string) (status int, err error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, target, http.NoBody)
	if err != nil {
		return 0, err
	}
	r.Header.Set("User-Agent", "palisade-health")
	if r.Host != "localhost" {
		r.Header.Set("X-Forwarded-Host", r.Host)
		r.Header.Set("X-Forwarded-Proto", r.URL.Scheme) // or a redirect to HTTPS would pass for health
	}
	r.URL.Scheme = "http"
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return h.dial(ctx, netip.AddrPortFrom(want.Addresses[0].Addr(), want.Port))
	}}
	answer, err := transport.RoundTrip(r)
	if err != nil {
		return 0, err
	}
	defer answer.Body.Close()
	if answer.ContentLength > 0 { // some servers log an error if nobody reads their answer
		_, _ = io.CopyN(io.Discard, answer.Body, min(answer.ContentLength, 1<<20))
	}
	return answer.StatusCode, nil
}
