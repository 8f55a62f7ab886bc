package lists

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/dependency"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

func filterForAllVMs() fsm.AddBlock {
	return fsm.AddBlock{Target: fsm.Target{AllVMs: true}, Terms: fsm.Terms{From: &fsm.Senders{List: "feed"}, NewOnly: true}}
}

func sshOnlyFromFeed() fsm.AddBlock {
	ssh := []fsm.PortRange{{Protocol: 6, First: 22, Last: 22}}
	return fsm.AddBlock{
		Target: fsm.Target{ToAccount: "ann"}, Terms: fsm.Terms{Kind: fsm.Ports, Ports: ssh, ExceptFrom: &fsm.Senders{List: "feed"}},
	}
}

func TestAFeedLeavesNothingOutOfAListThatOnlyAllows(t *testing.T) {
	const text = "192.0.2.52/31\n198.18.0.0/16\n10.8.0.0/16\n203.0.113.9"
	whole := []string{"10.8.0.0/16", "192.0.2.52/31", "198.18.0.0/16", "203.0.113.9/32"}
	outside := []string{"192.0.2.52/32", "203.0.113.9/32"}
	b := newBed(t)
	b.needs = []dependency.Server{{Role: "a resolver", Host: "192.0.2.53"}}
	b.apply(fsm.DeclareVM{ID: "web", Addresses: []netip.Prefix{netip.MustParsePrefix("198.18.0.21/32")}})
	b.describe(fsm.ListSource{URL: b.server.URL, Interval: time.Hour, MaxBytes: 1 << 20, OutsideOnly: true})
	want := func(when string, code int, entries []string, asked int) {
		t.Helper()
		b.loader.trim(t.Context(), b.now)
		if got := b.step(time.Second, code, text); !slices.Equal(got, entries) || b.asked != asked {
			t.Fatalf("%s: the list has %v after %d requests, want %v after %d: %s", when, got, b.asked, entries, asked, b.failure())
		}
	}
	want("unused", 200, outside, 1)
	b.apply(sshOnlyFromFeed())
	want("allowing", 200, whole, 1)
	want("after a search for servers", 200, whole, 1)
	b.apply(fsm.LiftBlock{ID: "b1"})
	b.apply(filterForAllVMs())
	want("dropping", 200, outside, 1)

	b.now = b.now.Add(time.Hour)
	want("while the server fails", 503, outside, 2)
	b.apply(fsm.LiftBlock{ID: "b2"})
	b.apply(sshOnlyFromFeed())
	if want("allowing while the server fails", 503, whole, 2); b.loader.Problem() == "" {
		t.Error("the change of use has hidden the server's failure")
	}
}

func TestANewLeaderLoadsAFeedAgainOnlyIfItsUseChanges(t *testing.T) {
	const text = "10.8.0.0/16\n203.0.113.9"
	b := newBed(t)
	b.describe(fsm.ListSource{URL: b.server.URL, Interval: time.Hour, MaxBytes: 1 << 20, OutsideOnly: true})
	b.step(0, 200, text)
	b.apply(fsm.PutNode{Node: fsm.Node{ID: "n1"}})
	b.apply(sshOnlyFromFeed())
	for range 2 {
		b.succeed(b.loader)
		if got := b.step(time.Second, 200, text); len(got) != 2 || b.asked != 2 {
			t.Fatalf("the list has %v after %d requests: %s", got, b.asked, b.failure())
		}
	}
}

func TestAListThatBeginsToDropLosesOurVMsWhileItsSourceIsDown(t *testing.T) {
	for _, handover := range []bool{true, false} {
		b := newBed(t)
		b.apply(fsm.DeclareVM{ID: "web", Addresses: []netip.Prefix{netip.MustParsePrefix("198.18.0.21/32")}})
		b.describe(fsm.ListSource{URL: b.server.URL, Interval: time.Hour, MaxBytes: 1 << 20, OutsideOnly: true})
		b.apply(sshOnlyFromFeed())
		if got := b.step(0, 200, "198.18.0.0/16\n203.0.113.9"); len(got) != 2 {
			t.Fatalf("the list allows %v: %s", got, b.failure())
		}
		if handover {
			b.apply(fsm.PutNode{Node: fsm.Node{ID: "n1"}})
		}
		b.succeed(b.loader)
		b.apply(fsm.LiftBlock{ID: "b1"})
		b.apply(filterForAllVMs())
		if got := b.step(time.Second, 503, ""); !slices.Equal(got, []string{"203.0.113.9/32"}) || b.loader.Problem() == "" {
			t.Errorf("handover %t: the list drops %v, and the problem is %q", handover, got, b.loader.Problem())
		}
	}
}

func TestAFilterForAllVMsHasTheGuardsOfAList(t *testing.T) {
	f := apitest.NewUpgraded(t, fsm.Format)
	a := newAPI(t, f)
	f.RunVM("db", "db", "n1", "10.7.0.21")
	const bogons, country, living = "10.0.0.0/8\n11.0.0.0/8", "11.0.0.0/8", "private networks in which the fleet lives"
	filter := func(more string) request {
		return request{method: "POST", path: "/v1/blocks", body: `{"target":{"all_vms":true},"from":{"list":"feed"}` + more + `}`}
	}
	decode[wire.ListResult](t, a.do(t, putText("/v1/lists/feed", bogons)), 200)
	wantParts(t, refused(t, a, filter(""), 409, wire.CodeTooMany).Detail, living)
	if overridden := a.do(t, filter(`,"force":true`)).Header.Values(wire.HeaderOverridden); len(overridden) != 1 {
		t.Errorf("force overrides %q, want only the private network", overridden)
	}
	decode[wire.ListResult](t, a.do(t, putText("/v1/lists/feed", country)), 200)
	wantParts(t, refused(t, a, putText("/v1/lists/feed", bogons), 409, wire.CodeConflict).Detail, living)

	writes := []request{
		putText("/v1/lists/feed", country+"\n12.0.0.0/8"), putText("/v1/lists/feed?dry_run=true", country),
		{method: "PATCH", path: "/v1/lists/feed", body: `{"add":["13.0.0.0/8"]}`}, {method: "DELETE", path: "/v1/lists/feed"},
	}
	for i := range writes {
		writes[i].token = "staff"
		wantParts(t, refused(t, a, writes[i], 403, wire.CodeForbidden).Detail, "block b1 on all VMs")
	}
	f.Apply(fsm.LiftBlock{ID: "b1"})
	f.Apply(sshOnlyFromFeed())
	for _, q := range writes[:3] {
		decode[wire.ListResult](t, a.do(t, q), 200)
	}
}

func TestAStoredFeedThatIsUsedBothWaysIsAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := apitest.NewUpgraded(t, 18)
		loop, problem := feedsUsedBothWays(new(featuretest.Node(f, feature.Node{})))
		go func() { _ = loop.Run(t.Context()) }()
		want := func(text string) {
			t.Helper()
			time.Sleep(time.Minute) // virtual
			if got := strings.TrimPrefix(problem.Look(time.Now()), "the feed of list feed is used in two ways: "); got != text {
				t.Fatalf("the problem is %q, want %q", got, text)
			}
		}
		f.Apply(fsm.DescribeList{Name: "feed"})
		f.Apply(filterForAllVMs())
		f.Apply(sshOnlyFromFeed())
		want("")
		f.Apply(fsm.DescribeList{Name: "feed", Source: &fsm.ListSource{URL: "https://lists.example/", Interval: time.Hour, MaxBytes: 1}})
		want("block b1 drops its addresses, and block b2 allows them")
		f.Apply(fsm.LiftBlock{ID: "b1"})
		want("")
	})
}
