package lists

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/dependency"
)

func (b *bed) askSelf(ctx context.Context, _ string, q fsm.Query) (fsm.Report, error) {
	const topic = string(dependency.Agent)
	answers := dependency.Agent.Declare(map[string]fsm.Answerer{}, func() []dependency.Server { return b.needs })
	body, err := answers[topic](ctx, q.Questions[topic])
	return fsm.Report{Answers: map[string][]byte{topic: body}}, err
}

func (b *bed) lookup(_ context.Context, _, host string) ([]netip.Addr, error) {
	a, err := netip.ParseAddr(b.dns[host])
	return []netip.Addr{a}, err
}

func blockedFeed(t *testing.T, force bool) *bed {
	b := newBed(t)
	b.describe(fsm.ListSource{URL: b.server.URL, Interval: time.Hour, MaxBytes: 1 << 20, AllowShrink: true})
	b.apply(fsm.AddBlock{Target: fsm.Target{List: "feed"}, Force: force})
	return b
}

func wantParts(t *testing.T, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("%q lacks %q", got, part)
		}
	}
}

func TestAFeedSparesNeededServers(t *testing.T) {
	b := blockedFeed(t, false)
	b.needs = []dependency.Server{
		{Role: "a resolver", Host: "192.0.2.53"}, {Role: "the database", Host: "db.example"}, {Role: "a proxy", Host: "0.0.0.0/0"},
	}
	b.dns = map[string]string{"db.example": "192.0.2.33"}
	for _, comment := range []string{"", "# the DNS is down now"} {
		if got := b.step(time.Hour, 200, "192.0.2.52/31\n192.0.2.33\n"+comment); !slices.Equal(got, []string{"192.0.2.52/32"}) {
			t.Errorf("the list has %v", got)
		}
		wantParts(t, b.failure(), "192.0.2.53 (a resolver)", "192.0.2.33 (the database)")
		b.dns = nil
	}
}

func TestAListedServerIsReportedAndRemovedWithoutTheFeed(t *testing.T) {
	b := blockedFeed(t, false)
	b.step(0, 200, "192.0.2.1\n192.0.2.53\n")
	b.needs = []dependency.Server{{Role: "a resolver", Host: "192.0.2.53"}}
	problem := func() string {
		if err := b.loader.servers.refresh(t.Context(), b.now); err != nil {
			t.Fatal(err)
		}
		return b.loader.servers.problem(b.now)
	}
	wantParts(t, problem(), "block b1", "192.0.2.53, which is a resolver")
	for _, failure := range []string{"dial tcp 192.0.2.1:25: i/o timeout", "lookup db.example on 192.0.2.53:53: i/o timeout"} {
		wantParts(t, dependency.Explain(b.store.View(), failure), failure, "block b1")
	}
	b.loader.trim(t.Context(), b.now)
	if got := b.step(0, 500, ""); len(got) != 1 || b.asked != 1 || problem() != "" {
		t.Errorf("after %d requests, the list has %v, and the problem is %q", b.asked, got, problem())
	}
	wantParts(t, b.failure(), "192.0.2.53 (a resolver)")
}
