package agent

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/testutil/wait"
)

// manager replaces systemd for a service.
type manager struct {
	t *testing.T
	c *net.UnixConn
}

func newManager(t *testing.T, watchdog string) *manager {
	t.Helper()
	path := filepath.Join(t.TempDir(), "notify")
	c, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	t.Setenv("NOTIFY_SOCKET", path)
	t.Setenv("WATCHDOG_USEC", watchdog)
	return &manager{t, c}
}

// next returns the next message, or "" if none comes in time.
func (m *manager) next(within time.Duration) string {
	m.t.Helper()
	if err := m.c.SetReadDeadline(time.Now().Add(within)); err != nil {
		m.t.Fatal(err)
	}
	b := make([]byte, 4096)
	n, err := m.c.Read(b)
	if err != nil {
		return ""
	}
	return string(b[:n])
}

// until reads messages until one begins with a text.
func (m *manager) until(begin string) string {
	m.t.Helper()
	for range 1000 {
		if s := m.next(wait.Patience); strings.HasPrefix(s, begin) {
			return s
		} else if s == "" {
			break
		}
	}
	m.t.Fatalf("no %q came", begin)
	return ""
}

func serve(t *testing.T) *service {
	t.Helper()
	s := newService(slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { s.run(ctx); close(done) }()
	t.Cleanup(func() { cancel(); <-done })
	return s
}

// TestTheWatchdogIsFedByWhoIsAlive: the service reports that it is ready after the first successful check. It resets the watchdog only
// while checks succeed.
func TestTheWatchdogIsFedByWhoIsAlive(t *testing.T) {
	const limit = 600 * time.Millisecond
	m := newManager(t, "600000")
	s := serve(t)
	if message := m.next(200 * time.Millisecond); message != "" {
		t.Errorf("before it is ready, it says %q", message)
	}
	s.set(func(context.Context) (string, error) { return "follows\nREADY=0", errors.New("not yet") })
	if message := m.next(200 * time.Millisecond); message != "" {
		t.Errorf("before a look succeeds, it says %q", message)
	}
	status := "follows node-2"
	s.set(func(context.Context) (string, error) { return oneLine(status + "\nX=1"), nil })
	if message := m.until("READY=1"); message != "READY=1\nSTATUS=follows node-2 X=1" {
		t.Errorf("it says %q", message)
	}
	for range 3 {
		m.until("WATCHDOG=1")
	}
	s.set(func(ctx context.Context) (string, error) { <-ctx.Done(); return "", ctx.Err() }) // a loop that hangs
	for m.next(limit) != "" {                                                               // messages that were sent before
	}
	if message := m.next(2 * limit); message != "" {
		t.Errorf("while a loop hangs, it says %q", message)
	}
	s.set(func(context.Context) (string, error) { return "leads", nil })
	m.until("STATUS=leads")
	m.until("WATCHDOG=1")
}

func TestStoppingIsTold(t *testing.T) {
	m := newManager(t, "")
	s := newService(slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { s.run(ctx); close(done) }()
	s.set(func(context.Context) (string, error) { return "leads", nil })
	m.until("READY=1")
	cancel()
	m.until("STOPPING=1")
	<-done
}
