package test

import (
	"fmt"
	"net/http"
	"net/netip"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/calendar"
	"github.com/palisade/palisade/internal/testutil/testnet"
)

// The soak does no deed to this customer, so all public traffic of his guest belongs on his bill.
const billedCustomer, billedGuest = "bob", "bob-db"

// soakBill compares the bill of billedGuest with the guest's own counters.
type soakBill struct {
	l       *lab
	guest   *testnet.Endpoint
	server  netip.Addr
	in, out int64 // the guest's counters when the bill began
}

func (l *lab) startBill(t *testing.T) *soakBill {
	t.Helper()
	g := l.guest(t, billedGuest)
	outside, _ := l.Ends(t, fleet.Outside)
	server := &testnet.Endpoint{NS: testnet.OpenNamespace(t, outside.Netns)}
	server.Echoes(t, 8080)
	l.palisade(t, "quota", "set", g.VM, "100TB", "--day", calendar.BillingDay())
	b := &soakBill{l: l, guest: &testnet.Endpoint{NS: testnet.OpenNamespace(t, g.Netns)}, server: outside.Addr}
	b.in, b.out = l.nicCounters(t, billedGuest)
	for range 5 { // so that the probes of the upgrade, which are on the bill already, are within the tolerance
		b.transfer(t)
	}
	return b
}

// transfer moves 30 MB in each direction.
func (b *soakBill) transfer(t *testing.T) {
	t.Helper()
	connection := b.guest.Connects(t, b.server, 8080)
	for range 100 {
		testnet.Transfers(t, "billed traffic", connection)
	}
}

// check allows a difference of 1 %, because ARP, multicast, and the probes during a reboot are not billed.
func (b *soakBill) check(t *testing.T) {
	t.Helper()
	in, out := b.l.nicCounters(t, billedGuest)
	in, out = in-b.in, out-b.out
	near := func(billed, counted int64) bool { return max(billed-counted, counted-billed) < counted/100 }
	var sums string
	b.l.Eventually(t, "the bill is what the guest has counted", func() error {
		var quota struct {
			Period struct {
				In  int64 `json:"bytes_in"`
				Out int64 `json:"bytes_out"`
			}
		}
		b.l.api(t, http.MethodGet, "/v1/quotas/vm:"+b.l.guest(t, billedGuest).VM, nil, &quota)
		sums = fmt.Sprintf("billed %d of %d bytes in, and %d of %d out", quota.Period.In, in, quota.Period.Out, out)
		return errorUnless(near(quota.Period.In, in) && near(quota.Period.Out, out), sums)
	})
	t.Log(sums)
}
