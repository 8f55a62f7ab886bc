package httpapi

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
)

type work struct {
	Text string `json:"text" maxLength:"99"`
}

type workOutput struct{ Body work }

// hosts are machines that other people own, as a feature would declare them. An object "hostkey" names the host of a key, and an object
// "work" has what is assigned to a host.
func hosts() *api.Callers {
	return &api.Callers{
		Kind: "host",
		Find: func(v *fsm.View, hash [sha256.Size]byte) string {
			o, ok := v.Object("hostkey", hex.EncodeToString(hash[:]))
			if !ok {
				return ""
			}
			return o.Data
		},
		Routes: []api.Route{
			api.Get("/v1/hosts/self/work", "host-work", "Show a host what it is to do", "", showWork, wire.CodeNotFound),
			api.Handle(api.Operation{Method: http.MethodPut, Path: "/v1/hosts/self/report", ID: "host-report", Summary: "Take a host's report"},
				takeReport),
		},
	}
}

func showWork(ctx context.Context, f api.Fleet, _ *struct{}) (*workOutput, error) {
	o, ok := f.View().Object("work", f.CallerID(ctx))
	if !ok {
		return nil, api.Refuse(wire.CodeNotFound, "there is nothing to do")
	}
	return &workOutput{work{o.Data}}, nil
}

type reportInput struct {
	api.WriteInput
	Body work
}

func takeReport(ctx context.Context, f api.Fleet, in *reportInput) (*workOutput, error) {
	res, err := f.Propose(ctx, in.WriteInput, fsm.PutObject{Kind: "report", ID: f.CallerID(ctx), Data: in.Body.Text}, api.Fields{})
	if err != nil {
		return nil, err
	}
	return &workOutput{work{res.Object.Data}}, nil
}

// admit gives a host a key.
func admit(f *apitest.Fleet, host string) (key, object string) {
	key, hash := api.NewToken()
	object = hex.EncodeToString(hash[:])
	f.Apply(fsm.PutObject{Kind: "hostkey", ID: object, Data: host})
	return key, object
}

func TestCallersOfAFeatureReachItsRoutesAlone(t *testing.T) {
	f := newFleet(t)
	f.Apply(fsm.PutObject{Kind: "work", ID: "h1", Data: "bake"})
	f.Apply(fsm.PutObject{Kind: "work", ID: "h2", Data: "brew"})
	one, known := admit(f, "h1")
	two, _ := admit(f, "h2")
	s := newServer(t, f, func(o *api.Options) { o.Callers = []*api.Callers{hosts()} })
	for key, want := range map[string]string{one: "bake", two: "brew"} {
		if got := decode[work](t, s.do(t, request{path: "/v1/hosts/self/work", token: key}), 200); got.Text != want {
			t.Errorf("a host is told to %s, want %s", got.Text, want)
		}
	}
	decode[work](t, s.do(t, request{method: "PUT", path: "/v1/hosts/self/report", body: `{"text":"done"}`, token: two}), 200)
	if o, ok := f.View().Object("report", "h2"); !ok || o.Data != "done" || o.Actor != "host:h2" {
		t.Errorf("the report is %+v", o)
	}
	for _, token := range []string{adminToken, viewerToken, "-", "plt_wrong"} { // tokens of the fleet's own people, no token, and a wrong key
		refused(t, s, request{path: "/v1/hosts/self/work", token: token}, 401, wire.CodeUnauthorized)
	}
	for _, rt := range routes(t) {
		if rt.Scope == api.ScopeOpen {
			continue
		}
		path := strings.NewReplacer("{id}", "x", "{name}", "x", "{vm}", "x", "{prefix}", "192.0.2.0/24").Replace(rt.Path)
		refused(t, s, request{method: rt.Method, path: path, token: one}, 401, wire.CodeUnauthorized)
	}
	if err := api.Permit(&api.Caller{Actor: "host:h1", ID: "h1"}, fsm.AddBlock{}, nil); err == nil {
		t.Error("a host may add blocks")
	}
	f.Apply(fsm.DeleteObject{Kind: "hostkey", ID: known})
	refused(t, s, request{path: "/v1/hosts/self/work", token: one}, 401, wire.CodeUnauthorized)
	f.Set(func() { f.Standing.CaughtUp = false })
	refused(t, s, request{path: "/v1/hosts/self/work", token: one}, 503, wire.CodeNotReady) // it may be a key that this node does not have yet
}

func TestWrongKeysOfCallersAreLimited(t *testing.T) {
	f, now := newFleet(t), time.Now()
	key, _ := admit(f, "h1")
	s := newServer(t, f, func(o *api.Options) {
		o.Callers = []*api.Callers{hosts()}
		o.Now = func() time.Time { return now }
	})
	ask := func(from, key string) int {
		res := s.do(t, request{path: "/v1/hosts/self/report", method: "PUT", body: `{"text":"x"}`, token: key, from: from})
		if after := res.Header.Get("Retry-After"); (after != "") != (res.StatusCode == http.StatusTooManyRequests) {
			t.Errorf("%d with Retry-After %q", res.StatusCode, after)
		}
		return res.StatusCode
	}
	const here, elsewhere = "203.0.113.7:1000", "203.0.113.8:1000"
	for range 100 { // a machine whose key was deleted
		if code := ask(here, "plt_deleted"); code != 401 {
			t.Fatalf("a wrong key again: %d", code)
		}
	}
	for i := range api.SourceLimit().Burst - 1 {
		if code := ask(here, "plt_guess"+strconv.Itoa(i)); code != 401 {
			t.Fatalf("guess %d: %d", i, code)
		}
	}
	if a, b, c := ask(here, "plt_more"), ask(here, key), ask(elsewhere, key); a != 429 || b != 429 || c != 200 {
		t.Errorf("after too many: another guess %d, a key from there %d, from elsewhere %d", a, b, c)
	}
	now = now.Add(api.SourceLimit().Every)
	if code := ask(here, key); code != 200 {
		t.Errorf("later: %d", code)
	}
}

func TestAListenerForCallersServesNothingElse(t *testing.T) {
	f := newFleet(t)
	f.Apply(fsm.PutObject{Kind: "work", ID: "h1", Data: "bake"})
	key, _ := admit(f, "h1")
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := serve(t, f, func(o *api.Options) {
		own := hosts()
		own.Listener = ln
		o.Callers = []*api.Callers{own}
		o.UI = http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the page is served") })
	})
	api := s.url
	s.url = "http://" + ln.Addr().String()
	if got := decode[work](t, s.get(t, "/v1/hosts/self/work", "Authorization", "Bearer "+key), 200); got.Text != "bake" {
		t.Errorf("a host is told to %s", got.Text)
	}
	for _, path := range []string{"/", "/healthz", "/openapi.json", "/metrics", "/v1/status", "/v1/login", "/v1/blocks"} {
		if res := s.get(t, path); res.StatusCode != http.StatusNotFound {
			t.Errorf("%s: %d", path, res.StatusCode)
		}
	}
	if res := s.send(t, "DELETE", "/v1/hosts/self/work", ""); res.StatusCode != http.StatusMethodNotAllowed ||
		res.Header.Get("Allow") != "GET" {
		t.Errorf("another method: %d, allowed %s", res.StatusCode, res.Header.Get("Allow"))
	}
	s.url = api
	decode[work](t, s.get(t, "/v1/hosts/self/work", "Authorization", "Bearer "+key), 200)
	s.stop()
	if _, err := net.Dial("tcp", ln.Addr().String()); err == nil {
		t.Error("the listener is open after the end")
	}
}

func TestCallersHaveNoScope(t *testing.T) {
	own := hosts()
	own.Routes[0] = api.Get("/v1/hosts", "hosts", "List hosts", fsm.ScopeViewer, showWork)
	_, err := New(api.Options{Backend: newFleet(t), Callers: []*api.Callers{own}})
	if err == nil || !strings.Contains(err.Error(), "GET /v1/hosts is for callers of the kind host") {
		t.Errorf("a route with a scope: %v", err)
	}
}
