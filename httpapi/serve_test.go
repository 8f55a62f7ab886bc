package httpapi

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// served is a server on real listeners.
type served struct {
	*Server
	url    string // of the TCP listener
	socket string
	stop   func() // ends Serve, and waits for it
	client *http.Client
}

func serve(t *testing.T, f *apitest.Fleet, change ...func(*api.Options)) *served {
	t.Helper()
	out := &served{Server: newServer(t, f, change...), socket: filepath.Join(t.TempDir(), "sock")}
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	sock, err := net.Listen("unix", out.socket)
	if err != nil {
		t.Fatal(err)
	}
	out.url = "http://" + tcp.Addr().String()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- out.Serve(ctx, []net.Listener{tcp}, sock) }()
	tr := &http.Transport{}
	out.client = &http.Client{Transport: tr}
	stopped := false
	out.stop = func() {
		if stopped {
			return
		}
		stopped = true
		cancel()
		if err := wait.Receive(t, "Serve ends", done); err != nil {
			t.Errorf("Serve: %v", err)
		}
	}
	t.Cleanup(func() { tr.CloseIdleConnections(); out.stop() })
	return out
}

func (s *served) get(t *testing.T, path string, header ...string) *http.Response {
	t.Helper()
	return s.send(t, "GET", path, "", header...)
}

func (s *served) send(t *testing.T, method, path, body string, header ...string) *http.Response {
	t.Helper()
	r, err := http.NewRequest(method, s.url+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	r.Header.Set("Authorization", "Bearer "+adminToken)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	res, err := s.client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = res.Body.Close() })
	return res
}

func TestUnixSocketNeedsNoToken(t *testing.T) {
	f := newFleet(t)
	s := serve(t, f)
	c := &http.Client{Transport: &http.Transport{DialContext: func(context.Context, string, string) (net.Conn,
		error) {
		return net.Dial("unix", s.socket)
	}}}
	defer c.CloseIdleConnections()
	res, err := c.Post("http://x/v1/blocks", "application/json", strings.NewReader(`{"target":{"prefix":"203.0.113.5"}}`))
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	b := decode[wire.Block](t, res, 201)
	if want := "unix:" + strconv.Itoa(os.Getuid()); b.Actor != want {
		t.Errorf("actor %q, want %q", b.Actor, want)
	}
	// Over TCP, the same server refuses a caller without a token.
	r, err := s.client.Get(s.url + "/v1/blocks")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	decode[wire.Problem](t, r, 401)
}

// A process of another user is refused even if the mode of the socket admits it, because the kernel tells the server its uid.
func TestUnixSocketRefusesOtherUsers(t *testing.T) {
	for _, c := range []struct {
		p    api.Peer
		want wire.Code
	}{
		{api.Peer{UID: 0}, ""},
		{api.Peer{UID: uint32(os.Geteuid())}, ""},
		{api.Peer{UID: uint32(os.Geteuid()) + 1}, wire.CodeForbidden},
		{api.Peer{UID: 0, Err: errors.New("no credentials")}, wire.CodeForbidden},
	} {
		_, p := api.IdentifyPeer(c.p)
		if (p == nil) != (c.want == "") || (p != nil && p.Code != c.want) {
			t.Errorf("%+v: %v", c.p, p)
		}
	}
	testenv.NeedRoot(t)
	dir, err := os.MkdirTemp("/tmp", "palisade") //nolint:usetesting // t.TempDir is under a directory that others cannot enter
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "sock")
	ln, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, 0o666); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	s := newServer(t, newFleet(t))
	go func() { done <- s.Serve(ctx, nil, ln) }()
	defer func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("Serve: %v", err)
		}
	}()
	cmd := exec.Command("/bin/sh", "-c", `exec perl -MIO::Socket::UNIX -e '
		$s = IO::Socket::UNIX->new(Peer => $ARGV[0]) or die "$!"; print $s "GET /v1/blocks HTTP/1.0\r\n\r\n"; print <$s>;' `+path)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	out, err := cmd.CombinedOutput()
	if err != nil || !bytes.Contains(out, []byte("403 Forbidden")) || !bytes.Contains(out, []byte("uid 65534")) {
		t.Errorf("%v: %s", err, out)
	}
}

// A caller whose request is refused before it has sent everything still gets the answer, however much it goes on to send.
func TestUnreadBodies(t *testing.T) {
	s := serve(t, newFleet(t))
	addr := strings.TrimPrefix(s.url, "http://")
	for _, c := range []struct {
		name, head string
		status     string
	}{
		{"too large", "POST /v1/blocks HTTP/1.1\r\nAuthorization: Bearer " + adminToken + "\r\nContent-Type: application/json\r\n", "413"},
		{"no token", "POST /v1/blocks HTTP/1.1\r\nContent-Type: application/json\r\n", "401"},
		{"no such page", "POST /v1/nothing HTTP/1.1\r\nAuthorization: Bearer " + adminToken + "\r\n", "404"},
		{"bulk", "POST /v1/blocks/bulk?atomic=true HTTP/1.1\r\nAuthorization: Bearer " + adminToken + "\r\nContent-Type: text/css\r\n", "415"},
	} {
		for _, coding := range []string{"Content-Length: 4194304", "Transfer-Encoding: chunked"} {
			t.Run(c.name+", "+coding, func(t *testing.T) {
				conn, err := net.Dial("tcp", addr)
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()
				_ = conn.SetDeadline(time.Now().Add(20 * time.Second))
				// With a small send buffer, the writes below succeed only if the server really reads the body.
				if err := conn.(*net.TCPConn).SetWriteBuffer(128 << 10); err != nil {
					t.Fatal(err)
				}
				if _, err := io.WriteString(conn, c.head+"Host: x\r\n"+coding+"\r\n\r\n"); err != nil {
					t.Fatal(err)
				}
				part, end := strings.Repeat("a", 64<<10), ""
				if strings.HasPrefix(coding, "Transfer") {
					part, end = "10000\r\n"+part+"\r\n", "0\r\n\r\n"
				}
				for i := range 64 {
					if _, err := io.WriteString(conn, part); err != nil {
						t.Fatalf("part %d: %v", i, err)
					}
					if i == 40 {
						time.Sleep(5 * time.Millisecond) // lets the server do whatever it does before the body has ended
					}
				}
				if _, err := io.WriteString(conn, end); err != nil {
					t.Fatal(err)
				}
				res, err := http.ReadResponse(bufio.NewReader(conn), nil)
				if err != nil {
					t.Fatal(err)
				}
				defer res.Body.Close()
				if !strings.HasPrefix(res.Status, c.status) {
					t.Errorf("got %s", res.Status)
				}
				if body, err := io.ReadAll(res.Body); err != nil || !bytes.Contains(body, []byte("status")) {
					t.Errorf("%v: %s", err, body)
				}
			})
		}
	}
}

func TestTooMuch(t *testing.T) {
	s := serve(t, newFleet(t), func(o *api.Options) { o.MaxConns = 4 })
	p := decode[wire.Problem](t, s.send(t, "POST", "/v1/blocks", `{"note":"`+strings.Repeat("a", 2<<20)+`"}`), 413)
	if p.Code != wire.CodeTooLarge {
		t.Errorf("got %+v", p)
	}
	// A body of exactly the limit is not too large.
	exact := `{"note":"` + strings.Repeat("a", 1<<20-11) + `"}`
	if p := decode[wire.Problem](t, s.send(t, "POST", "/v1/blocks", exact), 422); len(exact) != 1<<20 || p.Code != wire.CodeInvalid {
		t.Errorf("%d bytes: %+v", len(exact), p)
	}
	if res := s.get(t, "/healthz", "X-Long", strings.Repeat("a", 64<<10)); res.StatusCode != http.StatusRequestHeaderFieldsTooLarge {
		t.Errorf("64 KiB of headers: %d", res.StatusCode)
	}
	s.client.CloseIdleConnections()
	var open []net.Conn
	refused := 0
	for range 12 {
		c, err := net.Dial("tcp", strings.TrimPrefix(s.url, "http://"))
		if err != nil {
			t.Fatal(err)
		}
		open = append(open, c)
	}
	for _, c := range open {
		_ = c.SetReadDeadline(time.Now().Add(200 * time.Millisecond))
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			refused++
		}
	}
	if refused < 8 {
		t.Errorf("%d of 12 connections were refused, want all but 4", refused)
	}
	// Connections to the Unix socket do not count.
	uc := &http.Client{Transport: &http.Transport{DialContext: func(context.Context, string, string) (net.Conn,
		error) {
		return net.Dial("unix", s.socket)
	}}}
	res, err := uc.Get("http://x/v1/status")
	if err != nil || res.StatusCode != http.StatusOK {
		t.Errorf("the Unix socket: %v, %v", res, err)
	}
	uc.CloseIdleConnections()
	for _, c := range open {
		_ = c.Close()
	}
	wait.Until(t, "the connections to be given back", func() bool { return s.conns.count() == 0 })
	decode[struct{}](t, s.get(t, "/healthz"), 200)
}

// Requests in flight are answered when the server stops; streams end.
func TestShutdown(t *testing.T) {
	f := newFleet(t)
	release := make(chan struct{})
	s := serve(t, f)
	entered := make(chan struct{})
	f.FailWith = func(fsm.Command) error { close(entered); <-release; return nil }
	stream := openEvents(t, s, "/v1/events", "")
	answered := make(chan int, 1)
	go func() {
		r, _ := http.NewRequest(http.MethodPost, s.url+"/v1/blocks", strings.NewReader(`{"target":{"prefix":"203.0.113.5"}}`))
		r.Header.Set("Authorization", "Bearer "+adminToken)
		res, err := s.client.Do(r)
		if err != nil {
			answered <- 0
			return
		}
		_ = res.Body.Close()
		answered <- res.StatusCode
	}()
	<-entered
	go func() {
		<-s.shared.Closing
		close(release)
	}()
	s.stop()
	if got := <-answered; got != 201 {
		t.Errorf("the request in flight was answered %d", got)
	}
	if err := stream.drain(); err != nil {
		t.Errorf("the stream ended with %v", err)
	}
	if n := s.shared.Streams.Load(); n != 0 {
		t.Errorf("%d streams are left", n)
	}
}
