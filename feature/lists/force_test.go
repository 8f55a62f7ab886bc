package lists

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/dependency"
)

const wideNetwork = "198.18.0.0/15"

func (b *bed) mustLoad(after time.Duration, entries ...string) {
	b.t.Helper()
	if got := b.step(after, 200, strings.Join(entries, "\n")); !slices.Equal(got, entries) {
		b.t.Fatalf("the list has %v, want %v: %s", got, entries, b.failure())
	}
}

func TestAForcedBlockStaysForced(t *testing.T) {
	forced, confirmed := blockedFeed(t, true), blockedFeed(t, false)
	confirmed.apply(fsm.LiftBlock{ID: "b1"})
	confirmed.mustLoad(0, wideNetwork)
	confirmed.apply(fsm.AddBlock{Target: fsm.Target{List: "feed"}, ConfirmWithin: time.Hour})
	for _, b := range []*bed{forced, confirmed} {
		for _, entry := range []string{wideNetwork, "192.0.2.1/32", wideNetwork} {
			b.mustLoad(time.Hour, entry)
		}
	}
}

func TestAnUnforcedBlockTakesIPv6SitesAndCanBeForcedLater(t *testing.T) {
	b := blockedFeed(t, false)
	b.mustLoad(0, "192.0.2.1/32", "2001:db8:1::/48", "2001:db8:7::/48")
	b.step(time.Hour, 200, wideNetwork)
	wantParts(t, b.failure(), "more than 65536 addresses")
	b.apply(fsm.PatchBlock{ID: "b1", Force: true})
	b.mustLoad(time.Second, wideNetwork)
}

func TestASparedServerDoesNotHideAPrivateNetwork(t *testing.T) {
	b := blockedFeed(t, true)
	b.needs = []dependency.Server{{Role: "a resolver", Host: "10.0.0.53"}}
	b.apply(fsm.DeclareVM{ID: "web", Addresses: []netip.Prefix{netip.MustParsePrefix("10.1.0.7/32")}})
	b.step(0, 200, "10.0.0.0/8")
	wantParts(t, b.failure(), "private networks in which the fleet lives")
}

func TestForceHidesNoReason(t *testing.T) {
	f := apitest.New(t)
	a := newAPI(t, f)
	for name, from := range map[string]string{"staff": "198.18.0.5", "look": "198.18.0.6"} {
		use := fsm.Command{Actor: "test", From: from, Op: fsm.TouchToken{Name: name}}
		if res, err := f.Propose(t.Context(), use); err != nil || res.Err != nil {
			t.Fatal(err, res.Err)
		}
	}
	f.Apply(fsm.DescribeList{Name: "feed"})
	f.Apply(fsm.AddBlock{Target: fsm.Target{List: "feed"}})
	block := func(more string) request {
		return request{method: "POST", path: "/v1/blocks", body: `{"target":{"list":"feed"}` + more + `}`}
	}
	reasons := []string{"more than 65536 addresses", "token:staff administers", "token:look administers"}
	for _, c := range []struct{ plain, forced request }{
		{putText("/v1/lists/feed", wideNetwork), putText("/v1/lists/feed?force=true", wideNetwork)},
		{block(""), block(`,"force":true`)},
		{block(""), block(`,"confirm_within":"10m"`)},
	} {
		wantParts(t, refused(t, a, c.plain, 409, wire.CodeTooMany).Detail, reasons...)
		wantParts(t, strings.Join(a.do(t, c.forced).Header.Values(wire.HeaderOverridden), "\n"), reasons...)
	}
}
