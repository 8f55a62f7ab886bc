package test

import (
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/calendar"
	"github.com/palisade/palisade/internal/testutil/testnet"
)

// TestSlowOnlyAnAttackIsWaived: a guest's transfers during a SYN flood, and after it while the incident is still open, are billed. Then
// the guest moves to a node whose agent is stopped.
func TestSlowOnlyAnAttackIsWaived(t *testing.T) {
	t.Parallel()
	l := newLab(t, fleet.Options{Nodes: 3, GuestsPerNode: 1})
	calendar.AvoidMonthEnd() // all traffic must be in one period
	guest := l.guest(t, "guest1")
	address := netip.MustParseAddr(guest.Addresses[0])
	end, _ := l.Ends(t, fleet.Outside)
	outside := &testnet.Endpoint{NS: testnet.OpenNamespace(t, end.Netns)}
	(&testnet.Endpoint{NS: testnet.OpenNamespace(t, guest.Netns)}).Echoes(t, 8080)
	l.palisade(t, "incident", "thresholds", "syn_flood=100") // a busy machine floods slowly
	l.palisade(t, "vm", "set", "guest1", "--owner", "ann")
	l.palisade(t, "quota", "count", "on")
	l.says(t, "node-1", "ann", "invoice", "--csv")
	bill := func() (billed, waived int64, incomplete string) {
		var invoice struct {
			Items []struct {
				In         int64 `json:"bytes_in"`
				Waived     int64 `json:"waived_in"`
				Incomplete []string
			}
		}
		l.api(t, http.MethodGet, "/v1/traffic-invoice?account=ann", nil, &invoice)
		for _, line := range invoice.Items {
			billed, waived, incomplete = billed+line.In, waived+line.Waived, incomplete+strings.Join(line.Incomplete, "; ")
		}
		return billed, waived, incomplete
	}
	before, _ := l.nicCounters(t, "guest1")
	connection, payload := outside.Connects(t, address, 8080), int64(0)
	transfer := func() {
		for range 10 {
			testnet.Transfers(t, "the customer's traffic", connection)
			payload += 300 << 10
		}
	}

	const synBytes, leastSYNs = 54, 10_000
	syns := (&testnet.Endpoint{NS: testnet.OpenNamespace(t, guest.Netns)}).CountSYN(t, 81)
	stop := outside.FloodSYN(t, address, 81)
	l.says(t, "node-1", "syn_flood", "incident", "ls", "--json")
	detected := syns()
	transfer()
	l.Eventually(t, "the flood goes on", func() error { return errorUnless(syns() > detected+leastSYNs, "too few packets") })
	stop()
	transfer()
	after, _ := l.nicCounters(t, "guest1")
	l.Eventually(t, "all bytes are booked", func() error {
		billed, waived, _ := bill()
		return errorUnless(billed+waived > (after-before)*995/1000, fmt.Sprint(billed, " and ", waived, " of ", after-before))
	})
	billed, waived, _ := bill()
	t.Logf("%d bytes of payload and %d of SYNs: %d are billed, %d waived", payload, syns()*synBytes, billed, waived)
	if billed < payload*9/10 || waived < leastSYNs*synBytes/2 { // a transfer may wait for its ACKs while the counters are read
		t.Error("the transfers must be billed, and the flood waived")
	}
	l.Eventually(t, "the days add up to the invoice", func() error { // which may grow between the two requests
		traffic, err := l.Clients["node-2"].TrafficDays(t.Context(), client.TrafficDaysFilter{VM: "guest1", Account: "ann"})
		billed, waived, _ := bill()
		for _, line := range traffic.Lines {
			for _, day := range line.Days {
				billed, waived = billed-int64(day.In), waived-int64(day.WaivedIn)
			}
		}
		return errors.Join(err, errorUnless(billed == 0 && waived == 0, fmt.Sprint(billed, " billed and ", waived, " waived bytes are left")))
	})
	l.says(t, "node-3", "guest1", "traffic", "ann", "--account", "--days")

	l.awaitThreeVoters(t)
	l.Move(t, "guest1", "node-2")
	l.kill(t, "node-3")
	if _, err := l.Migrate(t.Context(), "guest1", "node-3"); err != nil {
		t.Fatal(err)
	}
	transfer()
	l.start(t, "node-3")
	l.Eventually(t, "only the second move has left a gap", func() error {
		_, _, incomplete := bill()
		return errorUnless(strings.Count(incomplete, "before it was counted")+strings.Count(incomplete, "the fleet's state") == 1, incomplete)
	})
}
