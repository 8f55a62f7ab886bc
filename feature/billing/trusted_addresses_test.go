package billing

import (
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

func (b *bed) trustAddresses(status int, says, fields string) {
	b.t.Helper()
	b.want(status, says, http.MethodPut, trustedAddressesPath, apitest.Tokens()["root"], `{"actor":"token:shop",`+fields+`}`)
}

func (b *bed) wantTrusted(id, want string) {
	b.t.Helper()
	if vm, _ := b.f.View().VM(id); fmt.Sprint(vm.TrustedAddresses()) != want {
		b.t.Fatalf("the trusted addresses of %s are %v, want %s", id, vm.TrustedAddresses(), want)
	}
}

func TestTrustTakesEffectAndEndsWithoutAReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newShop(t)
		loop, _ := assignAddresses(new(featuretest.Node(b.f, feature.Node{})))
		go func() { _ = loop.Run(t.Context()) }()
		b.f.Apply(ourNetwork())
		b.cron(lineWith("1", "a", "active", `["198.51.100.7","192.0.2.7"]`))
		b.want(http.StatusForbidden, "", http.MethodPut, trustedAddressesPath, "shop-token", `{"actor":"token:shop","trusted":true}`)
		for _, trusted := range []bool{false, true, false, true} {
			b.trustAddresses(http.StatusNoContent, "", fmt.Sprint(`"trusted":`, trusted))
			time.Sleep(3 * time.Second) // virtual
			b.wantTrusted("a", map[bool]string{false: "[]", true: "[198.51.100.7/32]"}[trusted])
		}
		b.want(http.StatusOK, `"assignments":[{"address":"198.51.100.7","source":"billing","use":"nic","trusted":true}]`, http.MethodGet,
			"/v1/vms/a", "shop-token", "")
	})
}

func TestTrustCoversOnlyAddressesOfOneVM(t *testing.T) {
	declare := func(prefix string) fsm.Op {
		return fsm.DeclareVM{ID: "c", Addresses: []netip.Prefix{netip.MustParsePrefix(prefix)}}
	}
	const own, all, single = `["198.51.100.7","198.51.100.8/30"]`, "[198.51.100.7/32 198.51.100.8/30]", "[198.51.100.7/32]"
	for name, c := range map[string]struct {
		others string
		op     fsm.Op
		want   string
	}{
		"nobody else":           {`["198.51.100.12"]`, declare("198.51.100.6/32"), all},
		"another service":       {`["198.51.100.8/30"]`, nil, single},
		"a part of the network": {`["198.51.100.9"]`, nil, single},
		"a network around":      {`["198.51.100.8/29"]`, nil, single},
		"a declaration":         {"[]", declare("198.51.100.0/28"), "[]"},
		"its own declaration":   {"[]", fsm.DeclareVM{ID: "a", Addresses: []netip.Prefix{netip.MustParsePrefix("198.51.100.0/28")}}, all},
	} {
		t.Run(name, func(t *testing.T) {
			b := newShop(t)
			if b.f.Apply(ourNetwork()); c.op != nil {
				b.f.Apply(c.op)
			}
			b.trustAddresses(http.StatusNoContent, "", `"trusted":true`)
			b.cron(lineWith("1", "a", "active", own), lineWith("2", "b", "active", c.others))
			b.assign()
			b.wantTrusted("a", c.want)
			b.f.Apply(fsm.OverruleAddresses{ID: "c", Overruled: []fsm.Overruled{
				{Prefix: netip.MustParsePrefix("198.51.100.0/28"), Source: fsm.SourceBilling, Taken: true},
			}})
			if ops := planAddresses(b.f.View()).ops; len(ops) > 0 {
				t.Errorf("the next round changes %v", ops)
			}
		})
	}
}

func TestTrustIsRefusedWhileAntiSpoofingWouldBeginToDrop(t *testing.T) {
	b := newShop(t)
	b.create("d")
	b.create("e")
	b.cron(lineWith("1", "a", "active", ""))
	b.tableAs(b.addToken("other", fsm.ScopeBilling), "", "1 d active")
	b.f.Apply(fsm.DeclareVM{ID: "b", SourceGuard: fsm.SourceOn, Addresses: []netip.Prefix{netip.MustParsePrefix("198.51.100.2/32")}})
	b.f.Apply(fsm.DeclareVM{ID: "c", SourceGuard: fsm.SourceReport})
	b.f.Apply(fsm.DeclareVM{ID: "d", SourceGuard: fsm.SourceOn, Owner: "client-1"})
	b.trustAddresses(http.StatusNoContent, "", `"trusted":true`)
	b.trustAddresses(http.StatusNoContent, "", `"trusted":false`)
	b.f.Apply(fsm.DeclareVM{ID: "a", SourceGuard: fsm.SourceOn})
	b.f.Apply(fsm.DeclareVM{ID: "e", SourceGuard: fsm.SourceOn})
	b.trustAddresses(http.StatusConflict, "the packets of a, e from", `"trusted":true`)
	b.trustAddresses(http.StatusNoContent, "", `"trusted":false`)
	b.trustAddresses(http.StatusNoContent, "", `"trusted":true,"force":true`)
	b.trustAddresses(http.StatusNoContent, "", `"trusted":true`)
}

func TestARedirectSaysIfItShowsNoPage(t *testing.T) {
	b := newShop(t)
	b.f.Apply(ourNetwork())
	suspend := func(says string, want bool) {
		t.Helper()
		if answer := b.tableAs("shop-token", "&kind=redirect&dry_run=true", "1 a suspended"); strings.Contains(answer, says) != want {
			t.Fatal(answer)
		}
	}
	suspend("get no page, because none of its addresses is certain; declare one", true)
	b.cron(lineWith("1", "a", "active", `["198.51.100.7"]`))
	b.assign()
	suspend("palisade billing trust-addresses", true)
	b.trustAddresses(http.StatusNoContent, "", `"trusted":true`)
	b.assign()
	suspend("no page", false)
}

func TestTrustDoesNotPassToTheNextReporter(t *testing.T) {
	b, root := reportedByHand(t)
	b.want(http.StatusNoContent, "", http.MethodPut, trustedAddressesPath, root, `{"actor":"token:root","trusted":true}`)
	if answer := b.tableAs("shop-token", "", annOwes...); strings.Contains(answer, `"trusts_addresses"`) {
		t.Fatal(answer)
	}
	b.tableAs("shop-token", "", annOwes...)
	b.expect("a", "palisade billing trust-addresses token:shop")
	b.trustAddresses(http.StatusNoContent, "", `"trusted":true`)
	b.tableAs("shop-token", "", annOwes...)
	b.expect("a", "")
}
