package httpapi

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
)

// piped is a server whose connections are in memory. So its timeouts run in virtual time, and a busy machine can't miss them.
type piped struct {
	served
	accepted chan net.Conn
	close    func()
}

// servePiped starts a server. With cert, it speaks TLS and has the certificate of that server.
func servePiped(t *testing.T, f *apitest.Fleet, cert *httptest.Server, change func(*api.Options)) *piped {
	t.Helper()
	p := &piped{served: served{Server: newServer(t, f, change), url: "http://127.0.0.1"}, accepted: make(chan net.Conn)}
	p.close = sync.OnceFunc(func() { close(p.accepted) })
	var listener net.Listener = p
	transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return p.dial(), nil }}
	if cert != nil {
		listener = tls.NewListener(p, &tls.Config{Certificates: cert.TLS.Certificates, NextProtos: []string{"h2"}, SessionTicketsDisabled: true})
		roots := x509.NewCertPool()
		roots.AddCert(cert.Certificate())
		p.url, transport.TLSClientConfig, transport.ForceAttemptHTTP2 = "https://127.0.0.1", &tls.Config{RootCAs: roots}, true
	}
	p.client = &http.Client{Transport: transport}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- p.Serve(ctx, []net.Listener{listener}, nil) }()
	t.Cleanup(func() {
		synctest.Wait()
		transport.CloseIdleConnections()
		synctest.Wait()
		cancel()
		if err := <-done; err != nil {
			t.Errorf("Serve: %v", err)
		}
	})
	return p
}

func (p *piped) dial() net.Conn {
	client, server := net.Pipe()
	p.accepted <- server
	return client
}

func (p *piped) Accept() (net.Conn, error) {
	if c, open := <-p.accepted; open {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (p *piped) Close() error   { p.close(); return nil }
func (p *piped) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }

// ReadTimeout only limits how long a caller takes to send its request. The request may then wait longer for receipts.
func TestWaitOutlastsReadTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, "n2")
		s := servePiped(t, f, nil, func(o *api.Options) { o.ReadTimeout = 100 * time.Millisecond })
		for _, q := range []struct {
			method, path, body string
			status             int
		}{
			{"POST", "/v1/blocks", `{"target":{"prefix":"203.0.113.5"}}`, 201},
			{"DELETE", "/v1/blocks/b1", "", 200},
		} {
			f.Set(func() { f.Peers["n2"].Hangs = true })
			heal := time.AfterFunc(400*time.Millisecond, func() { f.Set(func() { f.Peers["n2"].Hangs = false }) })
			b := decode[wire.Block](t, s.send(t, q.method, q.path+"?wait=enforced&timeout=30s", q.body), q.status)
			if nodes(b.Receipts) != "n1 n2" {
				t.Errorf("%s: %+v", q.method, b)
			}
			heal.Stop()
		}
	})
}

// A caller that sends slowly loses its connection, and another one is served meanwhile.
func TestCallersThatSendSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.Apply(fsm.AddBlock{Target: fsm.Target{Prefix: mustPrefix(t, "203.0.113.1")}})
		s := servePiped(t, f, nil, func(o *api.Options) {
			o.ReadHeaderTimeout, o.ReadTimeout = 100*time.Millisecond, 200*time.Millisecond
		})
		head := "POST /v1/blocks HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer " + adminToken +
			"\r\nContent-Type: application/json\r\nContent-Length: 1000\r\n\r\n{"
		for name, sent := range map[string]string{"headers": "GET /v1/blocks HTTP/1.1\r\nHost: x\r\nX-Slow: ", "body": head,
			"unread body":              strings.Replace(head, "POST /v1/blocks", "GET /v1/status", 1),
			"unread body after a wait": strings.Replace(head, "POST /v1/blocks", "DELETE /v1/blocks/b1?wait=enforced", 1)} {
			c := s.dial()
			if _, err := io.WriteString(c, sent); err != nil {
				t.Fatal(err)
			}
			decode[struct{}](t, s.get(t, "/healthz"), 200)
			_ = c.SetReadDeadline(time.Now().Add(10 * time.Second))
			answer, err := io.ReadAll(c)
			if err != nil {
				t.Fatalf("%s: the connection is still open: %v", name, err)
			}
			if name == "body" && !bytes.Contains(answer, []byte("408")) {
				t.Errorf("got %s", answer)
			}
			_ = c.Close()
		}
	})
}

// Over TLS the API speaks HTTP/2, where each request has timers of its own for the deadlines. Neither an idle event stream nor a request
// that waits for receipts may run into them.
func TestHTTP2(t *testing.T) {
	cert := httptest.NewUnstartedServer(nil)
	cert.EnableHTTP2 = true
	cert.StartTLS()
	defer cert.Close()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, "n2")
		s := servePiped(t, f, cert, func(o *api.Options) {
			o.ReadTimeout, o.StreamWriteTimeout, o.Heartbeat = 100*time.Millisecond, 50*time.Millisecond, time.Minute
		})
		call := func(method, path, body string) *http.Response {
			res := s.send(t, method, path, body)
			if res.ProtoMajor != 2 {
				t.Fatalf("answered with %s", res.Proto)
			}
			return res
		}
		stream := &sse{res: call("GET", "/v1/events", "")}
		stream.lines = bufio.NewScanner(stream.res.Body)
		f.Set(func() { f.Peers["n2"].Hangs = true })
		heal := time.AfterFunc(300*time.Millisecond, func() { f.Set(func() { f.Peers["n2"].Hangs = false }) })
		defer heal.Stop()
		b := decode[wire.Block](t, call("POST", "/v1/blocks?wait=enforced&timeout=30s", `{"target":{"prefix":"203.0.113.5"}}`), 201)
		if nodes(b.Receipts) != "n1 n2" {
			t.Errorf("got %+v", b)
		}
		decode[wire.Block](t, call("DELETE", "/v1/blocks/b1", ""), 200)
		for _, want := range []string{"block.added", "block.lifted"} { // the second comes long after the write deadline of the first
			if m := stream.next(t); m.event != want {
				t.Errorf("got %+v, want %s", m, want)
			}
		}
	})
}
