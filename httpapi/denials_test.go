package httpapi

import (
	"bytes"
	"context"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// logBuffer is a log that a test can read while it is written.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

// take returns what was written since the last call.
func (l *logBuffer) take() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.text.Reset()
	return l.text.String()
}

// TestDeniedRequestsAreInTheLog sends 400 requests of each of two callers, which take one line of the log for each caller. At the end there
// are more callers than a report names, and one more line counts the others.
func TestDeniedRequestsAreInTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logBuffer
		s := newServer(t, newFleet(t), func(o *api.Options) { o.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { defer close(done); s.shared.Denials.Log(ctx, s.shared.Log) }()
		for range 400 {
			refused(t, s, request{path: "/v1/tokens", token: operatorToken}, 403, wire.CodeForbidden)
			refused(t, s, request{path: "/v1/vms/secret-vm", token: "plt_guessed"}, 401, wire.CodeUnauthorized)
		}
		synctest.Wait()
		if said := log.take(); said != "" {
			t.Errorf("refusals were logged before the pause was over: %s", said)
		}
		time.Sleep(api.DenialPause)
		synctest.Wait()
		said := log.take()
		for _, want := range []string{"actor=token:staff from=192.0.2.1 method=GET route=/v1/tokens code=forbidden times=400",
			`actor="" from=192.0.2.1 method=GET route=/v1/vms/{id} code=unauthorized times=400`} {
			if !strings.Contains(said, want) {
				t.Errorf("the log lacks %s:\n%s", want, said)
			}
		}
		if n := strings.Count(said, "\n"); n != 2 {
			t.Errorf("%d lines:\n%s", n, said)
		}
		for i := range 2 * api.MaxDenials {
			s.shared.Denials.Note(api.Denial{From: strconv.Itoa(i)})
		}
		cancel()
		<-done
		said = log.take()
		if n := strings.Count(said, "\n"); n != api.MaxDenials+1 || !strings.Contains(said, "times=100") {
			t.Errorf("at the end %d lines", n)
		}
	})
}
