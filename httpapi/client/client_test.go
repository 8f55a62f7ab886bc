package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/testutil/wait"
)

const token = "admin-secret-0123456789" // of apitest

func newAPI(t *testing.T, f *apitest.Fleet) *httpapi.Server {
	t.Helper()
	s, err := httpapi.New(api.Options{Backend: f, Version: "test", Heartbeat: 50 * time.Millisecond,
		ShutdownTimeout: 100 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// clientOf serves the API over TCP and returns a client of it. harm, if not nil, is a middleware that breaks requests or answers.
func clientOf(t *testing.T, f *apitest.Fleet, harm func(next http.Handler) http.Handler, o client.Options) *client.Client {
	t.Helper()
	h := newAPI(t, f).Handler()
	if harm != nil {
		h = harm(h)
	}
	srv := httptest.NewServer(h)
	t.Cleanup(func() { srv.CloseClientConnections(); srv.Close() })
	o.URL, o.Token = srv.URL, token
	c, err := client.New(o)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func ctx(t *testing.T, d time.Duration) context.Context {
	c, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return c
}

func collect[T any](t *testing.T, seq iter.Seq2[T, error]) (out []T) {
	t.Helper()
	for v, err := range seq {
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, v)
	}
	return out
}

var block = client.BlockRequest{Target: client.Target{Prefix: "203.0.113.5"}, Reason: "abuse"}

// TestSeveralNodes: a client asks the next node if one is down, hangs or loses its answer. A write without a key is not sent twice.
func TestSeveralNodes(t *testing.T) {
	f := apitest.New(t)
	good := httptest.NewServer(newAPI(t, f).Handler())
	defer good.Close()
	down := httptest.NewServer(http.NotFoundHandler())
	down.Close()
	hangs, err := net.Listen("tcp", "127.0.0.1:0") // takes connections and never answers
	if err != nil {
		t.Fatal(err)
	}
	defer hangs.Close()
	var lostAnswers atomic.Int64
	lost := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		lostAnswers.Add(1)
		newAPI(t, f).Handler().ServeHTTP(httptest.NewRecorder(), r)
		w.WriteHeader(http.StatusGatewayTimeout)
	}))
	defer lost.Close()
	blocks := 0
	for name, first := range map[string]string{"down": down.URL, "hangs": "http://" + hangs.Addr().String(), "loses the answer": lost.URL} {
		c, err := client.New(client.Options{URLs: []string{first, good.URL}, Token: token, RetryFor: 2 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		blocks++
		_, err = c.AddBlock(ctx(t, wait.Patience), block, client.Write{})
		if err != nil || f.View().CountActive() != blocks {
			t.Errorf("%s: %v, and there are %d blocks", name, err, f.View().CountActive())
		}
		before := lostAnswers.Load()
		if _, err := c.Status(ctx(t, wait.Patience)); err != nil || lostAnswers.Load() != before {
			t.Errorf("%s: the client does not stay with the node that answers: %v", name, err)
		}
	}
	c, err := client.New(client.Options{URLs: []string{lost.URL, good.URL}, Token: token, RetryFor: 2 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.CreateToken(ctx(t, wait.Patience), client.TokenRequest{Name: "new", Scope: "viewer"})
	if unknown := (*client.UnknownError)(nil); !errors.As(err, &unknown) {
		t.Errorf("a write without a key: %v", err)
	}

	// Downloads and uploads can't be repeated, so they go to the next node only if nothing was sent.
	for name, send := range map[string]func(c *client.Client) error{
		"download": func(c *client.Client) error { return c.ExportAudit(ctx(t, time.Second), 0, 0, io.Discard) },
		"upload": func(c *client.Client) error {
			list := file(t, "192.0.2.1\n")
			defer list.Close()
			_, err := c.PutList(ctx(t, time.Second), "feed", list, client.ListPut{})
			return err
		},
	} {
		c, err := client.New(client.Options{URLs: []string{down.URL, good.URL}, Token: token})
		if err != nil {
			t.Fatal(err)
		}
		if err := send(c); errors.As(err, new(*client.ConnectError)) { // this API has no lists, and says so
			t.Errorf("%s: %v", name, err)
		}
	}
	silent := "http://" + hangs.Addr().String()
	c, err = client.New(client.Options{URLs: []string{silent, silent}, Token: token, RetryFor: 100 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Status(t.Context()); !errors.Is(err, client.ErrNoAnswer) {
		t.Errorf("nodes that hang: %v", err)
	}
}

// file returns an open file with a text.
func file(t *testing.T, text string) *os.File {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestEveryMethod(t *testing.T) {
	f := apitest.New(t, "n2")
	f.RunVM("vm-1", "web", "n1", "192.0.2.7")
	s := newAPI(t, f)
	socket := filepath.Join(t.TempDir(), "sock")
	ln, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	sctx, stop := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Serve(sctx, nil, ln) }()
	defer func() {
		stop()
		if err := <-done; err != nil {
			t.Errorf("Serve: %v", err)
		}
	}()
	c, err := client.New(client.Options{Socket: socket})
	if err != nil {
		t.Fatal(err)
	}
	x := ctx(t, wait.Patience)
	w, err := c.AddBlock(x, block, client.Write{Wait: true, Timeout: time.Second})
	if err != nil || !w.Confirmed || w.Replayed || len(w.Block.Receipts) != 2 || w.Block.Actor != fmt.Sprint("unix:", os.Geteuid()) {
		t.Fatalf("%v: %+v", err, w)
	}
	if b, err := c.Block(x, w.Block.ID); err != nil || b.Reason != "abuse" {
		t.Errorf("%v: %+v", err, b)
	}
	for i := range 2100 { // three pages
		f.Apply(fsm.DeclareVM{ID: fmt.Sprintf("many-%04d", i), Owner: "bulk"})
	}
	if vms := collect(t, c.VMs(x, client.VMFilter{Owner: "bulk"})); len(vms) != 2100 {
		t.Errorf("%d VMs, want all pages", len(vms))
	}
	n := 0
	for _, err := range c.VMs(x, client.VMFilter{}) {
		if err != nil {
			t.Fatal(err)
		}
		if n++; n == 3 {
			break
		}
	}
	v, err := c.VM(x, "web")
	if err != nil || v.ID != "vm-1" {
		t.Errorf("%v: %+v", err, v)
	}
	v2, err := c.PutVM(x, "vm-1", client.VMRequest{Owner: "alice"}, client.Write{IfMatch: v.Revision})
	if err != nil || v2.Owner != "alice" {
		t.Errorf("%v: %+v", err, v2)
	}
	_, err = c.PutVM(x, "vm-1", client.VMRequest{Owner: "bob"}, client.Write{IfMatch: v.Revision})
	if p := (*client.Problem)(nil); !errors.As(err, &p) || p.Code != wire.CodeRevision || p.Status != 412 {
		t.Errorf("a stale revision: %v", err)
	}
	if g, err := c.AddGuard(x, client.GuardRequest{Prefix: "198.51.100.0/24", Note: "up"}, client.Write{}); err != nil || g.Note != "up" {
		t.Errorf("%v: %+v", err, g)
	}
	if gs := collect(t, c.Guards(x, false)); len(gs) != 1 {
		t.Errorf("guards %+v", gs)
	}
	if gs := collect(t, c.Guards(x, true)); len(gs) < 5 {
		t.Errorf("all guards %+v", gs)
	}
	if err := c.RemoveGuard(x, "198.51.100.0/24", client.Write{}); err != nil {
		t.Error(err)
	}
	if ns := collect(t, c.Nodes(x)); len(ns) != 2 || !ns[0].Leader {
		t.Errorf("nodes %+v", ns)
	}
	if nd, err := c.Node(x, "n2"); err != nil || nd.Role != "voter" {
		t.Errorf("%v: %+v", err, nd)
	}
	if st, err := c.Status(x); err != nil || st.Node != "n1" {
		t.Errorf("%v: %+v", err, st)
	}
	if err := c.Ready(x); err != nil {
		t.Error(err)
	}
	blocked := true
	if vms := collect(t, c.VMs(x, client.VMFilter{Node: "n1", Name: "web", Blocked: &blocked})); len(vms) != 0 {
		t.Errorf("blocked VMs %+v", vms)
	}
	w, err = c.LiftBlock(x, w.Block.ID, client.Write{IfMatch: w.Block.Revision})
	if err != nil || w.Block.State != "lifted" {
		t.Errorf("%v: %+v", err, w)
	}
	if bs := collect(t, c.Blocks(x, client.BlockFilter{Prefix: "203.0.113.5", Reason: "abuse", State: "all"})); len(bs) != 1 {
		t.Errorf("blocks %+v", bs)
	}
}

// cut returns a middleware that passes the first n requests to harm and serves the others as usual. It also returns the counter of all
// requests.
func cut(n int32, harm func(w http.ResponseWriter, r *http.Request, next http.Handler)) (func(http.Handler) http.Handler, *atomic.Int32) {
	var count atomic.Int32
	return func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if count.Add(1) <= n {
				harm(w, r, next)
				return
			}
			next.ServeHTTP(w, r)
		})
	}, &count
}

func hangUp(w http.ResponseWriter, _ *http.Request, _ http.Handler) { panic(http.ErrAbortHandler) }

// afterwards serves the request and then breaks the connection, so that the answer is lost.
func afterwards(w http.ResponseWriter, r *http.Request, next http.Handler) {
	next.ServeHTTP(httptest.NewRecorder(), r)
	panic(http.ErrAbortHandler)
}

// A write has one effect, whatever happens to the answers on the way.
func TestWritesAreRetriedWithOneEffect(t *testing.T) {
	for name, harm := range map[string]func(http.ResponseWriter, *http.Request, http.Handler){
		"the connection breaks before": hangUp,
		"the answer is lost":           afterwards,
		"the answer is 504": func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			next.ServeHTTP(httptest.NewRecorder(), r)
			w.WriteHeader(http.StatusGatewayTimeout)
		},
		"the answer is 503": func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
			w.WriteHeader(http.StatusServiceUnavailable)
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := apitest.New(t)
			mw, count := cut(3, harm)
			c := clientOf(t, f, mw, client.Options{})
			w, err := c.AddBlock(ctx(t, wait.Patience), block, client.Write{})
			if err != nil {
				t.Fatal(err)
			}
			if f.View().CountActive() != 1 || w.Block.ID != "b1" || count.Load() != 4 {
				t.Errorf("%d blocks after %d requests: %+v", f.View().CountActive(), count.Load(), w)
			}
		})
	}
}

func TestOutcomesAreHonest(t *testing.T) {
	lost := func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { afterwards(w, r, next) })
	}
	unavailable := func(http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusServiceUnavailable)
			fmt.Fprint(w, `{"code":"no_quorum","status":503,"detail":"no leader"}`)
		})
	}
	refuses := func(status int, body string) func(http.Handler) http.Handler {
		return func(http.Handler) http.Handler {
			return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(status)
				fmt.Fprint(w, body)
			})
		}
	}
	expired := refuses(http.StatusUnauthorized, `{"code":"unauthorized","detail":"the token has expired"}`)
	proxy := refuses(http.StatusNotFound, "no such site")
	// once does one harm to the first request and another to all others.
	once := func(first, then func(http.Handler) http.Handler) func(http.Handler) http.Handler {
		return func(next http.Handler) http.Handler {
			mw, _ := cut(1, func(w http.ResponseWriter, r *http.Request, _ http.Handler) { first(next).ServeHTTP(w, r) })
			return mw(then(next))
		}
	}
	for name, c := range map[string]struct {
		harm    func(http.Handler) http.Handler
		unknown bool
		effects int
	}{
		"every answer is lost":              {lost, true, 1},
		"never a quorum":                    {unavailable, false, 0},
		"lost once, then never a quorum":    {once(lost, unavailable), true, 1},
		"no quorum once, then always lost":  {once(unavailable, lost), true, 1},
		"lost once, then the token expires": {once(lost, expired), true, 1},
		"lost once, then a proxy refuses":   {once(lost, proxy), true, 1},
	} {
		t.Run(name, func(t *testing.T) {
			f := apitest.New(t)
			api := clientOf(t, f, c.harm, client.Options{RetryFor: 400 * time.Millisecond})
			_, err := api.AddBlock(ctx(t, wait.Patience), block, client.Write{Key: "k1"})
			var unknown *client.UnknownError
			if got := errors.As(err, &unknown); got != c.unknown {
				t.Errorf("unknown is %v: %v", got, err)
			}
			if c.unknown && unknown.Key != "k1" {
				t.Errorf("the key is %q", unknown.Key)
			}
			if p := (*client.Problem)(nil); !c.unknown && (!errors.As(err, &p) || p.Code != wire.CodeNoQuorum) {
				t.Errorf("got %v", err)
			}
			if n := f.View().CountActive(); n != c.effects {
				t.Errorf("%d blocks, want %d", n, c.effects)
			}
		})
	}
}

// A write without a key is not sent again once it may have taken effect. The fleet would refuse the second one, and the caller would
// believe that nothing was written.
func TestWritesWithoutAKeyAreSentOnce(t *testing.T) {
	for name, harm := range map[string]func(http.ResponseWriter, *http.Request, http.Handler){
		"the answer is lost": afterwards,
		"the answer is 504": func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			next.ServeHTTP(httptest.NewRecorder(), r)
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusGatewayTimeout)
			fmt.Fprint(w, `{"code":"outcome_unknown","status":504,"detail":"a retry with the same Idempotency-Key (auto-1) is safe"}`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := apitest.New(t)
			mw, count := cut(1, harm)
			c := clientOf(t, f, mw, client.Options{})
			_, err := c.CreateToken(ctx(t, wait.Patience), client.TokenRequest{Name: "new", Scope: "viewer"})
			unknown, ok := errors.AsType[*client.UnknownError](err)
			if !ok || unknown.Key != "" || strings.Contains(strings.ToLower(err.Error()), "key") || count.Load() != 1 {
				t.Errorf("after %d requests: %v", count.Load(), err)
			}
			if _, made := f.View().Token("new"); !made {
				t.Error("there is no token")
			}
			// Send makes a key, so that it can try again.
			mw, _ = cut(1, harm)
			c = clientOf(t, f, mw, client.Options{})
			if err := c.Send(ctx(t, wait.Patience), http.MethodDelete, "/v1/tokens/new", nil, client.Write{}, nil); err != nil {
				t.Error(err)
			}
		})
	}
	mw, count := cut(2, func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		w.WriteHeader(http.StatusServiceUnavailable)
	})
	c := clientOf(t, apitest.New(t), mw, client.Options{})
	if _, err := c.CreateToken(ctx(t, wait.Patience), client.TokenRequest{Name: "new", Scope: "viewer"}); err != nil || count.Load() != 3 {
		t.Errorf("the client must repeat a write after a 503, which says that nothing was written; %d requests: %v", count.Load(), err)
	}
}

// A refusal is final, and says what the server said; it is never retried.
func TestRefusalsAreFinal(t *testing.T) {
	f := apitest.New(t)
	mw, count := cut(0, nil)
	c := clientOf(t, f, mw, client.Options{})
	_, err := c.AddBlock(ctx(t, wait.Patience), client.BlockRequest{Target: client.Target{VM: "nope"}}, client.Write{})
	var p *client.Problem
	if !errors.As(err, &p) || p.Code != wire.CodeVMNotFound || p.Errors[0].Location != "body.target.vm" ||
		!strings.Contains(err.Error(), "nope") {
		t.Errorf("got %v", err)
	}
	if count.Load() != 1 {
		t.Errorf("%d requests", count.Load())
	}
	// If the first answer is lost and the second is a refusal, the refusal is the outcome of both attempts, because they have the same key.
	mw, _ = cut(1, afterwards)
	c = clientOf(t, f, mw, client.Options{})
	_, err = c.AddBlock(ctx(t, wait.Patience), client.BlockRequest{Target: client.Target{VM: "nope"}}, client.Write{})
	if unknown := (*client.UnknownError)(nil); errors.As(err, &unknown) || !errors.As(err, &p) {
		t.Errorf("got %v", err)
	}
}

// TestForeignAnswers: the client reports an answer that it can't decode, such as the page of a proxy, and does not ask the same URL again.
func TestForeignAnswers(t *testing.T) {
	for name, c := range map[string]struct{ media, body string }{
		"a page":          {"text/html", "<html>Welcome</html>"},
		"a strange event": {"text/event-stream", "id: 7\ndata: [1]\n\n"},
		"a long event":    {"text/event-stream", "id: 7\ndata: " + strings.Repeat("x", 9<<20) + "\n\n"},
	} {
		var count atomic.Int32
		srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			count.Add(1)
			w.Header().Set("Content-Type", c.media)
			fmt.Fprint(w, c.body)
		}))
		defer srv.Close()
		api, err := client.New(client.Options{URL: srv.URL, Token: token})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := api.Status(ctx(t, wait.Patience)); err == nil || count.Load() != 1 {
			t.Errorf("%s: %d requests for the status: %v", name, count.Load(), err)
		}
		for _, err := range api.Events(ctx(t, wait.Patience), nil) {
			if err == nil || count.Load() != 2 {
				t.Errorf("%s: %d requests for the events: %v", name, count.Load()-1, err)
			}
		}
	}
}

func TestNobodyThere(t *testing.T) {
	c, err := client.New(client.Options{Socket: filepath.Join(t.TempDir(), "none")})
	if err != nil {
		t.Fatal(err)
	}
	patient := ctx(t, wait.Patience) // a client that retries does so until this context ends
	_, err = c.AddBlock(patient, block, client.Write{})
	if connect := (*client.ConnectError)(nil); !errors.As(err, &connect) || patient.Err() != nil {
		t.Errorf("%v; a missing socket is not a reason to wait", err)
	}
	// If nothing listens on a port, the agent may be restarting. The client tries until RetryFor is over, and is then certain that nothing was
	// sent.
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := ln.Addr().String()
	_ = ln.Close()
	c, err = client.New(client.Options{URL: "http://" + addr, Token: token, RetryFor: 300 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	start := time.Now()
	_, err = c.AddBlock(ctx(t, wait.Patience), block, client.Write{})
	if connect := (*client.ConnectError)(nil); !errors.As(err, &connect) || time.Since(start) < 100*time.Millisecond {
		t.Errorf("after %v: %v", time.Since(start), err)
	}
	// A context that ends while a write is under way leaves the outcome open.
	f := apitest.New(t)
	slow := clientOf(t, f, func(http.Handler) http.Handler {
		return http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body); <-r.Context().Done() })
	}, client.Options{})
	_, err = slow.AddBlock(ctx(t, 100*time.Millisecond), block, client.Write{})
	if unknown := (*client.UnknownError)(nil); !errors.As(err, &unknown) {
		t.Errorf("got %v", err)
	}
}

// The client sends nothing to a server that it does not trust. So the outcome is known, and the client does not try again.
func TestUntrustedServer(t *testing.T) {
	var tries atomic.Int32
	srv := httptest.NewUnstartedServer(http.NotFoundHandler())
	srv.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	srv.Config.ConnState = func(_ net.Conn, s http.ConnState) {
		if s == http.StateNew {
			tries.Add(1)
		}
	}
	srv.StartTLS()
	defer srv.Close()
	c, err := client.New(client.Options{URL: srv.URL, Token: token})
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.AddBlock(ctx(t, wait.Patience), block, client.Write{})
	if connect := (*client.ConnectError)(nil); !errors.As(err, &connect) || !strings.Contains(err.Error(), "nothing was sent") ||
		!strings.Contains(err.Error(), "RootCAs") {
		t.Errorf("got %v", err)
	}
	if unknown := (*client.UnknownError)(nil); errors.As(err, &unknown) || tries.Load() != 1 {
		t.Errorf("%d connections: %v", tries.Load(), err)
	}
}

func TestOptions(t *testing.T) {
	for name, o := range map[string]client.Options{
		"neither":            {},
		"both":               {Socket: "/x", URL: "http://127.0.0.1:1"},
		"no URL":             {URL: "127.0.0.1:8440"},
		"other scheme":       {URL: "ftp://127.0.0.1"},
		"token in the clear": {URL: "http://192.0.2.1:8440", Token: token},
	} {
		if _, err := client.New(o); err == nil || strings.Contains(err.Error(), token) {
			t.Errorf("%s: %v", name, err)
		}
	}
	for _, u := range []string{"http://127.0.0.1:1", "http://[::1]:1", "http://localhost:1", "https://192.0.2.1:8440/"} {
		if _, err := client.New(client.Options{URL: u, Token: token}); err != nil {
			t.Errorf("%s: %v", u, err)
		}
	}
}

// The client follows no redirect, because it would send the token to another server.
func TestNoRedirect(t *testing.T) {
	var elsewhere atomic.Int32
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { elsewhere.Add(1) }))
	defer other.Close()
	c := clientOf(t, apitest.New(t), func(http.Handler) http.Handler { return http.RedirectHandler(other.URL, http.StatusTemporaryRedirect) },
		client.Options{})
	if _, err := c.Status(ctx(t, wait.Patience)); err == nil || elsewhere.Load() != 0 {
		t.Errorf("%v, %d requests elsewhere", err, elsewhere.Load())
	}
}
