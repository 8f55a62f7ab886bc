package upstream

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/upstream/routertest"
	"github.com/palisade/palisade/feature/upstream/speaker"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// fleet has the VM web with two addresses on n1, and the API with the routes of this feature.
type fleet struct {
	*apitest.Fleet
	t     *testing.T
	api   http.Handler
	node  feature.Node
	doubt func() string
	key   string // idempotency key of the next requests
}

func newFleet(t *testing.T, cfg *Config) *fleet {
	t.Helper()
	f := &fleet{Fleet: apitest.New(t), t: t, doubt: func() string { return "" }}
	f.Apply(fsm.PutNode{Node: fsm.Node{ID: "n1"}})
	f.RunVM("vm-1", "web", "n1", "203.0.113.7", "203.0.113.8")
	f.RunVM("vm-2", "mail", "n1", "203.0.113.9")
	f.node = featuretest.Node(f, feature.Node{
		Doubt: func() string { return f.doubt() },
	})
	upstream := New()
	*upstream.Config.(*Config) = *cfg
	if err := cfg.Validate(); err != nil {
		t.Fatal(err)
	}
	parts := upstream.New(f.node)
	f.Set(func() { f.Peers["n1"].Answers = parts.Answers })
	s, err := httpapi.New(api.Options{
		Backend: f.Fleet, Version: "test", Routes: parts.Routes, Upstream: feature.Find[feature.Routers](parts.Extras).Upstream,
		VMDetails: map[string]*api.VMDetail{"upstream": parts.VMDetail},
	})
	if err != nil {
		t.Fatal(err)
	}
	f.api = s.Handler()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- parts.Loops[0].Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return f
}

// call sends a request in the name of a token, and decodes the answer into out unless that is nil.
func (f *fleet) call(token, method, path, body string, out any) int {
	f.t.Helper()
	r := httptest.NewRequest(method, path, strings.NewReader(body))
	r.Header.Set("Authorization", "Bearer "+apitest.Tokens()[token])
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	if f.key != "" {
		r.Header.Set("Idempotency-Key", f.key)
	}
	w := httptest.NewRecorder()
	f.api.ServeHTTP(w, r)
	if data, _ := io.ReadAll(w.Body); out != nil {
		if err := json.Unmarshal(data, out); err != nil {
			f.t.Fatalf("%s %s: %v: %s", method, path, err, data)
		}
	}
	return w.Code
}

// routed returns a config for a router, and the router.
func routed(t *testing.T) (*Config, *routertest.Router) {
	t.Helper()
	r := routertest.New(t, routertest.Options{AS: 65001, FlowSpec: true})
	cfg := defaults()
	cfg.Peer, cfg.PeerAS, cfg.LocalAS = r.Addr.String(), routertest.AS, 65001
	return cfg, r
}

// has waits until the router has routes for exactly these addresses or FlowSpec rules.
func has(t *testing.T, r *routertest.Router, want ...string) {
	t.Helper()
	wait.Until(t, "the router has "+strings.Join(want, ", "), func() bool {
		var got []string
		for line := range strings.Lines(r.Routes()) {
			route, _, _ := strings.Cut(line, ", ")
			got = append(got, route)
		}
		return slices.Equal(got, want)
	})
}

// TestARouterDiscardsWhatABlockStops: the router discards the packets to a blocked address from the request on until the block is lifted.
// The API's answer has a receipt.
func TestARouterDiscardsWhatABlockStops(t *testing.T) {
	cfg, r := routed(t)
	f := newFleet(t, cfg)
	wait.Until(t, "there is a session", func() bool {
		var all Upstream
		f.call("look", http.MethodGet, "/v1/upstream", "", &all)
		return len(all.Nodes) == 1 && all.Nodes[0].Why == ""
	})
	add := func(body string) wire.Block {
		t.Helper()
		var b wire.Block
		if code := f.call("staff", http.MethodPost, "/v1/blocks", body, &b); code != http.StatusCreated {
			t.Fatalf("%s: %d", body, code)
		}
		return b
	}
	one := add(`{"target":{"prefix":"203.0.113.7"},"upstream":true}`)
	if len(one.Upstream) != 1 || one.Upstream[0].At.IsZero() || one.Upstream[0].Route != "203.0.113.7/32" || one.Upstream[0].Node != "n1" {
		t.Errorf("the answer has no receipt: %+v", one.Upstream)
	}
	has(t, r, "203.0.113.7/32")
	whole := add(`{"target":{"vm":"web"},"upstream":true}`)
	dns := add(`{"target":{"vm":"mail"},"kind":"ports","ports":["udp/53"],"upstream":true}`)
	add(`{"target":{"vm":"mail"}}`) // a block without "upstream" has no route
	questions := func() (n int) {
		f.Set(func() { n = f.Peers["n1"].Asked })
		return n
	}
	before := questions()
	add(`{"target":{"prefix":"203.0.113.7"},"starts_at":"2099-01-01T00:00:00Z","upstream":true}`)
	if n := questions() - before; n != 1 { // whether any node speaks BGP
		t.Errorf("the node was asked %d times, want 1: a block of the future has no route to wait for", n)
	}
	has(t, r, "203.0.113.7/32", "203.0.113.8/32", "flow4 { dst 203.0.113.9/32; proto 17; dport 53; }")

	var shown wire.Block
	f.call("look", http.MethodGet, "/v1/blocks/"+dns.ID, "", &shown)
	if len(shown.Upstream) != 1 || shown.Upstream[0].At.IsZero() || shown.Upstream[0].Route != "203.0.113.9/32 udp/53" {
		t.Errorf("block show: %+v", shown.Upstream)
	}
	var vm wire.VMDetail
	f.call("look", http.MethodGet, "/v1/vms/web", "", &vm)
	facts := describe(vm.Details["upstream"], func(time.Time) string { return "now" })
	if len(facts) != 2 || facts[0].Text != "router 127.0.0.1 was sent 203.0.113.7/32 at now" {
		t.Errorf("vm show: %+v", facts)
	}
	f.Apply(fsm.LiftBlock{ID: one.ID}) // the block on the VM still needs the route
	f.Apply(fsm.LiftBlock{ID: dns.ID})
	has(t, r, "203.0.113.7/32", "203.0.113.8/32")
	f.Apply(fsm.PutProtected{Prefix: single("203.0.113.8")})
	has(t, r, "203.0.113.7/32")
	f.Apply(fsm.LiftBlock{ID: whole.ID})
	has(t, r)
}

// TestWhatIsNotAnnounced: if no route can be announced for a request, it is refused, and there is no block.
func TestWhatIsNotAnnounced(t *testing.T) {
	cfg, r := routed(t)
	f := newFleet(t, cfg)
	wait.Until(t, "the node has a router", func() bool { nodes := f.node; return (&announcer{node: nodes}).anySpeaker(t.Context()) })
	if code := f.call("root", http.MethodPut, "/v1/upstream", `{"max_routes":1}`, nil); code != http.StatusOK {
		t.Fatalf("the limit can't be set: %d", code)
	}
	f.Apply(fsm.PutProtected{Prefix: single("203.0.113.9")})
	for body, want := range map[string]string{
		`{"target":{"prefix":"203.0.113.0/24"},"upstream":true}`:                                        "needs a single address or a VM",
		`{"target":{"prefix":"198.51.100.1"},"upstream":true}`:                                          "no VM has the address 198.51.100.1",
		`{"target":{"account":"alice"},"upstream":true}`:                                                "needs a single address or a VM",
		`{"target":{"prefix":"203.0.113.7"},"direction":"out","upstream":true}`:                         "the direction is out",
		`{"target":{"prefix":"203.0.113.7"},"kind":"reject","upstream":true}`:                           "a router can't reject",
		`{"target":{"vm":"mail"},"upstream":true}`:                                                      "no single address that may be blocked",
		`{"target":{"vm":"nobody"},"upstream":true}`:                                                    "nobody",
		`{"target":{"vm":"web"},"upstream":true}`:                                                       "2 more are needed, and the limit is 1",
		`{"target":{"prefix":"203.0.113.7"},"kind":"ports","ports":["udp/53","tcp/1"],"upstream":true}`: "the limit is 1",
	} {
		var p wire.Problem
		if code := f.call("staff", http.MethodPost, "/v1/blocks", body, &p); code < 400 || !strings.Contains(p.Detail, want) {
			t.Errorf("%s: %d %s, want %q", body, code, p.Detail, want)
		}
	}
	var bulk wire.BulkResult
	f.call("staff", http.MethodPost, "/v1/blocks/bulk", `{"target":{"prefix":"203.0.113.7"},"upstream":true}`, &bulk)
	if bulk.Problem == nil || !strings.Contains(bulk.Problem.Detail, "one block at a time") {
		t.Errorf("in bulk: %+v", bulk)
	}
	if n := f.View().CountBlocks(); n != 0 {
		t.Errorf("%d blocks were made", n)
	}
	has(t, r)

	f.key = "same" // a retry has the answer of the first request, although the limit is reached now
	for range 2 {
		var b wire.Block
		code := f.call("staff", http.MethodPost, "/v1/blocks", `{"target":{"prefix":"203.0.113.7"},"upstream":true}`, &b)
		if code != http.StatusCreated || b.ID != "b1" || len(b.Upstream) != 1 {
			t.Errorf("with a key: %d %+v", code, b)
		}
	}

	alone := newFleet(t, defaults())
	var p wire.Problem
	alone.call("staff", http.MethodPost, "/v1/blocks", `{"target":{"prefix":"203.0.113.7"},"upstream":true}`, &p)
	if !strings.Contains(p.Detail, errNoSpeaker.Error()) {
		t.Errorf("without a router: %s", p.Detail)
	}
}

// TestRoutesGoWhenTheStateCantBeTrusted: they are withdrawn a minute after the state could last be trusted, and announced again once it can
// be.
func TestRoutesGoWhenTheStateCantBeTrusted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := apitest.New(t)
		b := f.Apply(fsm.AddBlock{Target: fsm.Target{Prefix: single("203.0.113.7")}}).Block
		f.Apply(fsmtest.PutObject(kindMark.Name(), b.ID, struct{}{}, 0))
		var doubt atomic.Value
		doubt.Store("its state is behind the leader's")
		k := &announcer{cfg: defaults(), node: featuretest.Node(f, feature.Node{
			Doubt: func() string { return doubt.Load().(string) },
		})}
		s := speaker.New(speaker.Options{Log: k.node.Log})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { defer close(done); k.follow(ctx, s) }()
		defer func() { cancel(); <-done }()
		after := func(d time.Duration, what string, want int) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			if got := len(s.Receipts()); got != want {
				t.Errorf("%s: %d routes, want %d", what, got, want)
			}
		}
		after(time.Hour, "before the node has caught up", 0)
		doubt.Store("")
		after(2*time.Second, "in the fleet", 1)
		doubt.Store("it hears no leader")
		after(50*time.Second, "while another leader is elected", 1)
		after(15*time.Second, "after a minute without a leader", 0)
		doubt.Store("entries are missing")
		after(2*time.Second, "for another reason", 0)
		k.mu.Lock()
		if !strings.Contains(k.doubt, "entries are missing") {
			t.Errorf("the reason is %q", k.doubt)
		}
		k.mu.Unlock()
		doubt.Store("")
		after(2*time.Second, "in the fleet again", 1)
	})
}

// TestAPolicyAnnouncesTheAttackedAddress: of the addresses in the packets of an attack, a policy announces only the one that is attacked.
func TestAPolicyAnnouncesTheAttackedAddress(t *testing.T) {
	f := newFleet(t, defaults())
	put := func(id, kind, vm string, seen *incident.Summary) {
		f.Apply(fsmtest.PutObject(incident.Object, id, struct {
			incident.Incident
			Seen *incident.Summary `json:"seen,omitempty"`
		}{incident.Incident{VM: vm, Kind: kind}, seen}, 0))
	}
	inForce := func(id, vm, parameter string) {
		steps := []feature.StepInForce{{Kind: stepKind, Parameter: parameter}}
		f.Apply(fsmtest.PutObject(shared.ResponseName, id, map[string]any{"vm": vm, "in_force": steps}, 0))
	}
	want := func(what, want string) {
		t.Helper()
		var got []string
		for r := range first(wanted(f.View())) {
			got = append(got, r.String())
		}
		slices.Sort(got)
		if strings.Join(got, ", ") != want {
			t.Errorf("%s: %q, want %q", what, got, want)
		}
	}
	put("i1", "volume_in", "vm-1", nil)
	inForce("i1", "vm-1", "")
	want("before the packets are known", "")
	seen := &incident.Summary{
		Sources:      []incident.Share{{Of: "203.0.113.9", Percent: 90}},
		Destinations: []incident.Share{{Of: "203.0.113.8", Percent: 60}, {Of: "203.0.113.9", Percent: 38}, {Of: "203.0.113.7", Percent: 2}},
	}
	put("i1", "volume_in", "vm-1", seen)
	want("an attack on one of two addresses", "203.0.113.8/32")
	put("i2", "udp_flood", "vm-2", nil)
	inForce("i2", "vm-2", "udp")
	want("another VM has a single address", "203.0.113.8/32, 203.0.113.9/32 udp")
	put("i2", "udp_flood", "vm-2", &incident.Summary{})
	want("its node could not look at the packets", "203.0.113.8/32, 203.0.113.9/32 udp")
	f.Apply(fsmtest.PutObject(shared.ResponseName, "i1", map[string]any{"vm": "vm-1"}, 0))
	want("after the end of the first", "203.0.113.9/32 udp")

	k := &announcer{node: f.node}
	put("i3", "scan", "vm-1", seen)
	const noAttack = "only possible for attacks on a VM"
	for id, why := range map[string]string{"i1": errNoSpeaker.Error(), "i3": noAttack, "i9": noAttack} {
		if err := k.take(t.Context(), id, "vm-1", ""); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%s: %v, want %q", id, err, why)
		}
	}
	f.Apply(fsmtest.PutObject(kindLimit.Name(), ofFleet, UpstreamLimit{MaxRoutes: 1}, 0))
	for parameter, why := range map[string]string{"udp": errNoSpeaker.Error(), "tcp": "which is the limit"} { // the route for udp is announced
		if err := k.take(t.Context(), "i2", "vm-2", parameter); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%s at the limit: %v, want %q", parameter, err, why)
		}
	}
	f.Apply(fsm.PutProtected{VM: "vm-1"})
	if err := k.take(t.Context(), "i1", "vm-1", ""); err == nil || !strings.Contains(err.Error(), "no address that may be blocked") {
		t.Errorf("of a protected VM: %v", err)
	}
	if k.step().Check("udp/53,tcp") != nil || k.step().Check("everything") == nil {
		t.Error("the parameter is not checked")
	}
}
