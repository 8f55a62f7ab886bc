//test:race requests are served while the routes change

package entryhost_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/entryhost"
)

// app is a back that counts its requests.
type app struct {
	entryhost.Replica
	*httptest.Server
	got atomic.Int64
}

func newApp(t *testing.T, id string, h http.HandlerFunc) *app {
	t.Helper()
	a := &app{}
	a.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		a.got.Add(1)
		h(w, r)
	}))
	_ = a.Listener.Close()
	var plainTCP net.ListenConfig
	plainTCP.SetMultipathTCP(false) // for dropPackets
	var err error
	if a.Listener, err = plainTCP.Listen(t.Context(), "tcp", "127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	a.Start()
	t.Cleanup(a.Close)
	a.Replica = entryhost.Replica{ID: id, Address: netip.MustParseAddrPort(a.Listener.Addr().String())}
	return a
}

func hello(w http.ResponseWriter, r *http.Request) {
	b, _ := io.ReadAll(r.Body)
	fmt.Fprintf(w, "%s %s %s %s?%s", r.Method, r.Host, r.Header.Get("X-Forwarded-For"), b, r.URL.RawQuery)
}

// hangUp closes the connection after the request was read.
func hangUp(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	c, _, err := http.NewResponseController(w).Hijack()
	if err == nil {
		_ = c.Close()
	}
}

func serve(t *testing.T, backs ...entryhost.Replica) (*entryhost.Balancer, *httptest.Server) {
	t.Helper()
	b := entryhost.New()
	b.Set(backs)
	s := httptest.NewServer(b)
	t.Cleanup(s.Close)
	return b, s
}

func send(t *testing.T, method, url, body string) (int, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("X-Forwarded-For", "203.0.113.66") // a visitor can't choose what the app takes for his address
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return res.StatusCode, string(b)
}

func TestBacksGetEqualShares(t *testing.T) {
	apps := []*app{newApp(t, "a", hello), newApp(t, "b", hello), newApp(t, "c", hello)}
	b, s := serve(t, apps[0].Replica, apps[1].Replica, apps[2].Replica)
	for range 30 {
		if status, body := send(t, "POST", s.URL+"/?a;b", "upload"); status != 200 ||
			body != "POST "+s.Listener.Addr().String()+" 127.0.0.1 upload?a;b" {
			t.Fatal(status, body)
		}
	}
	for _, a := range apps {
		if n := a.got.Load(); n != 10 {
			t.Errorf("%s got %d of 30 requests", a.ID, n)
		}
	}
	if states, requests := b.States(); requests != 30 || len(states) != 3 || !states[0].Up || states[0].Open != 0 {
		t.Error(states, requests)
	}
	drained := apps[0].Replica
	drained.Drain = true
	b.Set([]entryhost.Replica{drained, apps[1].Replica})
	for range 4 {
		send(t, "GET", s.URL, "")
	}
	if a, b := apps[0].got.Load(), apps[1].got.Load(); a != 10 || b != 14 {
		t.Errorf("with the first one drained and the third one removed, they got %d and %d", a, b)
	}
	b.Set([]entryhost.Replica{drained})
	b.SetTimeout(time.Millisecond) // for which the request is held
	if status, _ := send(t, "GET", s.URL, ""); status != http.StatusServiceUnavailable {
		t.Error("without a back:", status)
	}
}

func TestOnlyWhatMayBeRepeatedIsRepeated(t *testing.T) {
	for _, c := range []struct {
		method, body string
		dead         bool // no connection at all; else the app hangs up in the middle
		want         int
	}{
		{"GET", "", true, 200}, {"GET", "", false, 200}, {"POST", "order", true, 200}, {"POST", "order", false, 502},
		{"POST", "", false, 502}, {"PUT", "x", false, 502},
	} {
		bad, good := newApp(t, "bad", hangUp), newApp(t, "good", hello)
		if c.dead {
			bad.Close()
		}
		b, s := serve(t, bad.Replica, good.Replica)
		if status, body := send(t, c.method, s.URL, c.body); status != c.want || status == 200 && !strings.Contains(body, c.body) {
			t.Errorf("%+v: %d %s", c, status, body)
		}
		if n := good.got.Load(); c.want == 200 && n != 1 {
			t.Errorf("%+v: the good one got %d", c, n)
		}
		for range 5 { // now the bad one gets no requests
			if status, _ := send(t, "POST", s.URL, "x"); status != 200 {
				t.Errorf("%+v: a later request: %d", c, status)
			}
		}
		if states, _ := b.States(); states[0].Up || !states[1].Up {
			t.Errorf("%+v: %v", c, states)
		}
	}
}

func TestBacksThatAllFailedAreTriedAgainAtOnce(t *testing.T) {
	var broken atomic.Bool
	either := func(w http.ResponseWriter, r *http.Request) {
		if broken.Load() {
			hangUp(w, r)
		} else {
			hello(w, r)
		}
	}
	_, s := serve(t, newApp(t, "a", either).Replica, newApp(t, "b", either).Replica)
	broken.Store(true)
	if status, _ := send(t, "GET", s.URL, ""); status != http.StatusBadGateway {
		t.Fatal(status)
	}
	broken.Store(false)
	if status, _ := send(t, "POST", s.URL, "x"); status != 200 {
		t.Error("they work again, and the front answers", status)
	}
}

func TestConnectionsCanBeUpgraded(t *testing.T) {
	echo := newApp(t, "a", func(w http.ResponseWriter, r *http.Request) {
		c, rw, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		defer c.Close()
		fmt.Fprintf(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", r.Header.Get("Upgrade"))
		line, _ := rw.ReadString('\n')
		_, _ = io.WriteString(c, "you said "+line)
	})
	b, s := serve(t, echo.Replica)
	c, err := net.Dial("tcp", s.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	fmt.Fprint(c, "GET / HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
	in := bufio.NewReader(c)
	if res, err := http.ReadResponse(in, nil); err != nil || res.StatusCode != http.StatusSwitchingProtocols {
		t.Fatal(res, err)
	}
	if states, _ := b.States(); states[0].Open != 1 {
		t.Error("an open web socket is not counted:", states)
	}
	fmt.Fprintln(c, "hello")
	if line, err := in.ReadString('\n'); err != nil || line != "you said hello\n" {
		t.Errorf("%q %v", line, err)
	}
}

func TestSitesShareAListener(t *testing.T) {
	say := func(text string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, text) })
	}
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	listen := free.Addr().String()
	var s entryhost.Sites
	defer s.Set(nil)
	sites := []entryhost.Site{{Listen: listen, Names: []string{"shop.example"}, Handler: say("shop")},
		{Listen: listen, Names: []string{"blog.example"}, Handler: say("blog")}}
	if failed := s.Set(sites); len(failed) != 2 || !strings.Contains(failed[0].Error(), "another program") {
		t.Error("another program uses the address, so both sites must fail:", failed)
	}
	_ = free.Close()
	if failed := s.Set(sites); len(failed) != 0 {
		t.Fatal(failed)
	}
	for host, want := range map[string]string{"shop.example": "shop", "BLOG.example.:80": "blog",
		"other.example": "404 page not found\n"} {
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+listen, nil)
		r.Host = host
		res, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		b, _ := io.ReadAll(res.Body)
		_ = res.Body.Close()
		if string(b) != want {
			t.Errorf("%s: %q, want %q", host, b, want)
		}
	}
}

func TestAnswersToVisitorsAreCounted(t *testing.T) {
	b, site := serve(t, newApp(t, "a", hello).Replica)
	_, body := send(t, "POST", site.URL, strings.Repeat("x", 3000))
	if backs, _ := b.States(); int(backs[0].Sent) < len(body) || int(backs[0].Sent) > len(body)+200 {
		t.Errorf("an answer of %d bytes counts as %d", len(body), backs[0].Sent)
	}
}
