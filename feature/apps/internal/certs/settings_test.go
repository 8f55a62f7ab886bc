package certs

import (
	"reflect"
	"testing"

	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/sharedconfig"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

func TestOnlyAllNodesTogetherChangeTheDomain(t *testing.T) {
	fleet := apitest.New(t)
	fleet.Form()
	web := state.Web{Domain: "apps.example.net", Wildcard: true, ACME: "https://ca.example.net/"}
	other := sharedconfig.Keys{"apps.domain": "other.example.net"}
	check := func(when string) {
		t.Helper()
		for _, own := range []sharedconfig.Keys{nil, other} {
			if got := (&Issuer{cfg: Options{Keys: own}}).configured(fleet.View(), web); !reflect.DeepEqual(got, web) {
				t.Errorf("%s, a leader with %v wants %+v", when, own, got)
			}
		}
	}
	check("after an upgrade")
	featuretest.ShareConfig(t, fleet, sharedconfig.Keys{"apps.domain": web.Domain, "apps.dns_server": "ns:53", "apps.acme": web.ACME})
	fleet.Admit("n2")
	featuretest.ShareConfig(t, fleet, other, "n2")
	check("after a join")
	featuretest.ShareConfig(t, fleet, other)
	if got := new(Issuer).configured(fleet.View(), web); got.Domain != "other.example.net" || got.Wildcard || got.ACME == web.ACME {
		t.Errorf("after a change on all nodes, the leader wants %+v", got)
	}
}
