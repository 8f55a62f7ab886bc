package entryhost

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// ackTimeout is how long a back may leave packets unacknowledged. Without it, only the app's timeout would notice that a host went
	// silent. It allows for three retransmissions at a round trip of 400 ms, and for five keepalive probes.
	ackTimeout = 10 * time.Second
	// idleTimeout is how long an unused connection to a back is kept. A POST that crosses the app's close can't be repeated, so the front
	// must close first. Common servers wait 2 seconds or more.
	idleTimeout = time.Second
	// noteEvery is the shortest time between two lines about timeouts in an app's log.
	noteEvery = time.Second
	// smallBody is the size in bytes up to which the body of a request is read before a back is chosen. The transport's buffer is as large.
	smallBody = 4 << 10
)

// transports send requests to the backs of an app. The kernel's limit for unacknowledged packets also ends a connection whose app does not
// read. So requests that may not fit into the app's receive buffer have connections with a longer limit.
type transports struct {
	timeout, idle  time.Duration
	quick, patient *http.Transport
}

func newTransports(timeout, idle time.Duration) *transports {
	return &transports{
		timeout: timeout, idle: idle, quick: transport(ackTimeout, timeout, idle), patient: transport(max(ackTimeout, timeout), timeout, idle),
	}
}

// idleTimeoutFor returns idleTimeout, or half of the time in the header Keep-Alive of an answer if that is shorter.
func idleTimeoutFor(answer *http.Response) time.Duration {
	for parameter := range strings.SplitSeq(strings.ToLower(answer.Header.Get("Keep-Alive")), ",") {
		value, found := strings.CutPrefix(strings.TrimSpace(parameter), "timeout=")
		if !found {
			continue
		}
		if seconds, err := strconv.ParseUint(value, 10, 16); err == nil {
			return min(idleTimeout, max(time.Duration(seconds)*time.Second/2, time.Millisecond))
		}
	}
	return idleTimeout
}

func (t *transports) of(r *http.Request) *http.Transport {
	if r.ContentLength < 0 || r.ContentLength > smallBody || r.Header.Get("Upgrade") != "" {
		return t.patient
	}
	return t.quick
}

func transport(ackTimeout, answerTimeout, idle time.Duration) *http.Transport {
	dialer := &net.Dialer{
		// While a back works on an answer, it has nothing to acknowledge. Keepalive probes notice then that its host is gone. Linux
		// sends them until TCP_USER_TIMEOUT has passed since the last packet.
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: time.Second},
		Control:         setOptions(socketOption{unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(ackTimeout.Milliseconds())}),
	}
	return &http.Transport{
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return dialReplica(ctx, dialer, address)
		},
		MaxIdleConnsPerHost: 64, IdleConnTimeout: idle, ResponseHeaderTimeout: answerTimeout, ExpectContinueTimeout: time.Second,
		DisableCompression: true, // answers are passed on as they are
	}
}

func proxy(t http.RoundTripper) http.Handler {
	return &httputil.ReverseProxy{
		Transport: t, BufferPool: buffers{&sync.Pool{New: func() any { return new([32 << 10]byte) }}},
		Rewrite: func(p *httputil.ProxyRequest) {
			p.SetXForwarded() // replaces what the visitor has sent in these headers
			p.Out.Header.Del("True-Client-Ip")
			if ip, _, err := net.SplitHostPort(p.In.RemoteAddr); err == nil {
				p.Out.Header.Set("X-Real-Ip", ip) // many frameworks prefer it to X-Forwarded-For
			}
			preventReplay(p.Out.Header)
			p.Out.URL.Scheme = "http"
			p.Out.URL.RawQuery = p.In.URL.RawQuery // as it came: whether it is well-formed is the app's business
		},
		ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError), // it would log visitors who hang up
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			status := http.StatusBadGateway
			if errors.Is(err, errNoReplica) {
				status = http.StatusServiceUnavailable
			} else if errors.Is(err, errTimeout) {
				status = http.StatusGatewayTimeout
			}
			http.Error(w, "This site does not answer at the moment. Please try again soon.", status)
		},
	}
}

type buffers struct{ pool *sync.Pool }

func (b buffers) Get() []byte  { return b.pool.Get().(*[32 << 10]byte)[:] } //nolint:forcetypeassert // nothing else is in the pool
func (b buffers) Put(s []byte) { b.pool.Put((*[32 << 10]byte)(s)) }

func isTimeout(err error) bool {
	e, ok := errors.AsType[net.Error](err)
	return ok && e.Timeout()
}

// noteTimeout writes a line about a request into the app's log. It leaves out the query, which may have secrets of the visitor.
func (t *retrier) noteTimeout(r *http.Request, k *replica, timeout time.Duration) {
	t.lock.Lock()
	defer t.lock.Unlock()
	if time.Since(t.noted) >= noteEvery {
		t.noted = time.Now()
		t.Note(fmt.Sprintf("504 for %.10s %.200s: %s has not answered within the app's timeout of %v", r.Method, r.URL.EscapedPath(), k.ID, timeout))
	}
}

// readSmall returns the body of a request if it is small, and otherwise nil. The transport writes a body that is in memory together with
// the header. Any other body follows in a packet of its own, which also has to pass the tunnel and be acknowledged.
func readSmall(r *http.Request) ([]byte, error) {
	if r.ContentLength <= 0 || r.ContentLength > smallBody || r.Header.Get("Expect") != "" { // with Expect, the app may refuse the body
		return nil, nil
	}
	body := make([]byte, r.ContentLength)
	_, err := io.ReadFull(r.Body, body)
	return body, err
}

func repeatable(method string) bool {
	return method == http.MethodGet || method == http.MethodHead || method == http.MethodOptions
}

// unsent reports whether there was no connection, so that nothing of the request has reached the app.
func unsent(err error) bool {
	e, ok := errors.AsType[*net.OpError](err)
	return ok && e.Op == "dial"
}

// onceBody is a request's body that can be given to another back as long as nobody has read from it. Its Close does nothing, because the
// server closes the real body.
type onceBody struct {
	io.ReadCloser

	used atomic.Bool
}

func (b *onceBody) Read(p []byte) (int, error) {
	b.used.Store(true)
	return b.ReadCloser.Read(p)
}

func (b *onceBody) Close() error { return nil }

// follow wraps the body of an answer, so that the balancer learns how the request ends. The body of an upgraded connection, as for
// WebSockets, stays writable.
func (t *retrier) follow(ctx context.Context, body io.ReadCloser, k *replica) io.ReadCloser {
	f := &followed{ReadCloser: body, sent: &k.sent, end: sync.OnceFunc(func() { t.end(k) }), fail: func() {
		if ctx.Err() == nil {
			t.answered(k, false)
		}
	}}
	if w, ok := body.(io.Writer); ok {
		return &followedBoth{followed: f, Writer: w}
	}
	return f
}

type followed struct {
	io.ReadCloser

	sent      *atomic.Uint64
	end, fail func()
}

func (f *followed) Read(p []byte) (int, error) {
	n, err := f.ReadCloser.Read(p)
	f.sent.Add(uint64(n))
	if err != nil && !errors.Is(err, io.EOF) {
		f.fail()
	}
	return n, err
}

func (f *followed) Close() error {
	f.end()
	return f.ReadCloser.Close()
}

type followedBoth struct {
	*followed
	io.Writer
}
