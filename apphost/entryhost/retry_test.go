package entryhost_test

import (
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/apphost/entryhost"
	"github.com/palisade/palisade/internal/testutil/tier"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// keepBytes attaches a filter that cuts each incoming packet of a socket to n bytes.
func keepBytes(socket any, n uint32) error {
	program := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: n}}
	raw, err := socket.(syscall.Conn).SyscallConn()
	if err == nil {
		_ = raw.Control(func(fd uintptr) {
			err = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &program)
		})
	}
	return err
}

func needSocketFilters(t *testing.T) {
	t.Helper()
	if errors.Is(keepBytes(newApp(t, "probe", hello).Listener, 0), unix.EPERM) && !tier.Strict() {
		t.Skip("needs root with NET_ADMIN, to filter a TCP socket on this kernel")
	}
}

// dropPackets makes a socket lose all incoming packets for a while. It returns a channel that is closed afterwards.
func dropPackets(t *testing.T, socket any, d time.Duration) <-chan struct{} {
	t.Helper()
	keep := func(n uint32) {
		if err := keepBytes(socket, n); err != nil {
			t.Error(err)
		}
	}
	keep(0)
	done := make(chan struct{})
	time.AfterFunc(d, func() { keep(1 << 20); close(done) })
	return done
}

func TestLostSYNsDoNotMoveAVisitor(t *testing.T) {
	t.Parallel()
	needSocketFilters(t)
	own, other := newApp(t, "own", hello), newApp(t, "other", hello)
	b, _ := serve(t, other.Replica, own.Replica)
	b.SetCookie("replica")
	r, w := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", strings.NewReader("order")), httptest.NewRecorder()
	r.AddCookie(&http.Cookie{Name: "replica", Value: "own"})
	dropped := dropPackets(t, own.Listener, 1100*time.Millisecond)
	b.ServeHTTP(w, r)
	<-dropped
	if w.Code != http.StatusOK || own.got.Load() != 1 || other.got.Load() != 0 {
		t.Errorf("status %d; the visitor's replica got %d requests, and the other one %d", w.Code, own.got.Load(), other.got.Load())
	}
}

func TestSlowALostKeepaliveProbeDoesNotEndARequest(t *testing.T) {
	t.Parallel()
	needSocketFilters(t)
	_, s := serve(t, newApp(t, "a", func(w http.ResponseWriter, _ *http.Request) {
		c, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		defer c.Close()
		<-dropPackets(t, c, 7*time.Second) // the first probe comes after 5 seconds
		_, _ = io.WriteString(c, "HTTP/1.1 204 No Content\r\n\r\n")
	}).Replica)
	if status, body := send(t, "POST", s.URL, ""); status != http.StatusNoContent {
		t.Error(status, body)
	}
}

func TestRequestsWaitForTheOnlyReplica(t *testing.T) {
	for _, change := range []string{"restarted", "replaced"} {
		old, next := newApp(t, "old", hello), newApp(t, "next", hello)
		b, s := serve(t, old.Replica)
		old.Close()
		bodies := []string{"", "order", strings.Repeat("x", 1<<20)}
		var visitors sync.WaitGroup
		for _, body := range bodies {
			visitors.Go(func() {
				if status, got := send(t, "POST", s.URL, body); status != http.StatusOK || !strings.HasSuffix(got, " "+body+"?") {
					t.Errorf("%s: a POST of %d bytes gets %d: %.80s", change, len(body), status, got)
				}
			})
		}
		wait.Until(t, "all requests are held", func() bool { return b.Held() == len(bodies) })
		if change == "replaced" {
			b.Set([]entryhost.Replica{next.Replica})
		} else {
			l, err := net.Listen("tcp", old.Address.String())
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = l.Close() })
			go func() { _ = http.Serve(l, next.Config.Handler) }()
		}
		visitors.Wait()
		if n := int(next.got.Load()); n != len(bodies) {
			t.Errorf("%s: the replica got %d of %d requests", change, n, len(bodies))
		}
	}
}

func TestAResetRepeatsAGETButNeverAPOST(t *testing.T) {
	for method, want := range map[string]int64{http.MethodGet: 2, http.MethodPost: 1} {
		var got atomic.Int64
		b, s := serve(t, newApp(t, "a", func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Idempotency-Key") == "" {
				return
			}
			got.Add(1)
			if c, _, err := http.NewResponseController(w).Hijack(); err == nil {
				_ = c.(*net.TCPConn).SetLinger(0)
				_ = c.Close()
			}
		}).Replica)
		if method == http.MethodPost {
			send(t, "GET", s.URL, "") // net/http replays requests only on a connection that was used before
		}
		r, w := httptest.NewRequestWithContext(t.Context(), method, "/", nil), httptest.NewRecorder()
		r.Header.Set("Idempotency-Key", "1")
		b.ServeHTTP(w, r)
		if w.Code != http.StatusBadGateway || got.Load() != want {
			t.Errorf("%s: status %d, and the app got it %d times, want %d", method, w.Code, got.Load(), want)
		}
	}
}
