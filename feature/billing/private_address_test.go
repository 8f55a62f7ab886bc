package billing

import (
	"fmt"
	"net/http"
	"net/netip"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
)

// newPrivateShop returns a fleet whose VM "nat" has a private address and no owner, and a function that reports a service at that address.
func newPrivateShop(t *testing.T) (b *bed, cron func(state string)) {
	t.Helper()
	b = newShop(t)
	b.f.Apply(fsm.Network{Prefix: netip.MustParsePrefix("192.168.0.0/16")}.Put())
	b.f.RunVM("nat", "nat", "n1", "192.168.7.5")
	return b, func(state string) {
		b.later(20 * time.Minute)
		b.want(http.StatusOK, "", http.MethodPost, servicesPath+"?by=address&complete=true&queried_at="+b.now.UTC().Format(time.RFC3339Nano),
			"shop-token", fmt.Sprintf(`{"id":"1","client":"ann","vm":"192.168.7.5","state":%q}`, state))
	}
}

func TestAPrivateAddressBindsOnlyTheClientsVM(t *testing.T) {
	b, cron := newPrivateShop(t)
	for range 6 { // long enough for an active service to take an unclaimed VM
		cron("active")
	}
	cron("suspended")
	b.expect("", "192.168.7.5 is a private address")
	b.f.Apply(fsm.DeclareVM{ID: "nat", Owner: "ann"})
	cron("suspended")
	b.expect("nat", "")
}

func TestAnAddressInASharedNetworkNeedsNoOwner(t *testing.T) {
	b, cron := newPrivateShop(t)
	b.f.Apply(fsm.Network{Prefix: netip.MustParsePrefix("192.168.7.0/24"), Shared: true}.Put())
	cron("suspended")
	b.expect("nat", "")
}

func TestAPaymentLiftsAnOlderModulesBlockByPrivateAddress(t *testing.T) {
	b, cron := newPrivateShop(t)
	b.want(http.StatusOK, "", http.MethodPut, "/v1/sync/unpaid?by=address", "shop-token", "192.168.7.5")
	b.expect("nat", "")
	cron("active")
	b.expect("", "")
}
