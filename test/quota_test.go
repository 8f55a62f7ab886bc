package test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/calendar"
	"github.com/palisade/palisade/internal/testutil/testnet"
)

// nicCounters returns the bytes that a guest has received and sent by its own counters.
func (l *lab) nicCounters(t *testing.T, guest string) (in, out int64) {
	t.Helper()
	var nics []struct {
		Stats64 struct{ RX, TX struct{ Bytes int64 } }
	}
	if err := json.Unmarshal([]byte(l.inside(t, guest, "ip", "-s", "-j", "link", "show", "eth0")), &nics); err != nil {
		t.Fatal(err)
	}
	return nics[0].Stats64.RX.Bytes, nics[0].Stats64.TX.Bytes
}

// TestSlowAQuotaSurvivesFaults: with real agents, the sums equal the guest's own after a killed agent, a migration, a reinstallation and a
// killed leader, and a purchase lifts the limit.
func TestSlowAQuotaSurvivesFaults(t *testing.T) {
	t.Parallel()
	l := newLab(t, fleet.Options{Nodes: 3, GuestsPerNode: 1})
	guest, other := l.guest(t, "guest1"), l.guest(t, "guest2")
	server, visitor := &testnet.Endpoint{NS: testnet.OpenNamespace(t, other.Netns)},
		&testnet.Endpoint{NS: testnet.OpenNamespace(t, guest.Netns)}
	server.Echoes(t, 8080)
	visit := func() { // 30 MB in each direction
		c := visitor.Connects(t, netip.MustParseAddr(other.Addresses[0]), 8080)
		for range 100 {
			testnet.Transfers(t, "a visit", c)
		}
	}
	counts := func(node string) {
		l.Eventually(t, node+" counts", func() error {
			return errorUnless(strings.Contains(l.inside(t, node, "nft", "list", "table", "bridge", "palisade_traffic"), guest.Tap), "not yet")
		})
	}
	l.palisade(t, "successor", "follow", "address")
	l.palisade(t, "vm", "set", "guest1", "--owner", "ann")
	l.palisade(t, "quota", "set", "guest1", "100MB", "--counts", "out", "--then", "10mbit", "--day", calendar.BillingDay())
	l.Eventually(t, "there are counters", func() error {
		return errorUnless(strings.Contains(l.inside(t, "node-1", "nft", "list", "tables"), "palisade_traffic"), "no table")
	})
	in, out := l.nicCounters(t, "guest1")

	visit()
	l.kill(t, "node-1")
	visit()
	l.start(t, "node-1")
	l.Move(t, "guest1", "node-3")
	counts("node-3")
	visit()
	l.says(t, "node-2", "quota_near", "incident", "ls", "--json")
	installed, err := l.Reinstall(t.Context(), guest.VM)
	if err != nil {
		t.Fatal(err)
	}
	l.Eventually(t, "the new VM has the quota", func() error {
		return l.Call(t.Context(), "node-2", http.MethodGet, "/v1/quotas/vm:"+installed.VM, nil, nil)
	})
	_, leader := l.follower(t)
	l.kill(t, leader)
	visit()
	l.start(t, leader)

	l.says(t, "node-2", "10 Mbit/s of public traffic", "vm", "show", installed.VM)
	inNow, outNow := l.nicCounters(t, "guest1")
	l.Eventually(t, "the sums are the guest's", func() error {
		var q struct {
			Period struct {
				In  int64 `json:"bytes_in"`
				Out int64 `json:"bytes_out"`
			}
		}
		l.api(t, http.MethodGet, "/v1/quotas/vm:"+installed.VM, nil, &q)
		near := func(sum, own int64) bool { return max(sum-own, own-sum) < own/1000 }
		return errorUnless(near(q.Period.In, inNow-in) && near(q.Period.Out, outNow-out), fmt.Sprint(q.Period, inNow-in, outNow-out))
	})
	for range 2 {
		l.says(t, "node-2", "of 600 MB used", "quota", "extend", installed.VM, "500MB", "--reference", "order 7")
	}
	l.Eventually(t, "the limit is gone", func() error {
		return errorUnless(!strings.Contains(l.inside(t, "node-3", "nft", "list", "table", "bridge", "palisade_traffic"), "limit rate"),
			"it is there")
	})
	l.says(t, "node-2", ","+guest.VM+",ann,", "quota", "history", installed.VM, "--csv")
}

// TestMailIsClosedForAll runs the commands of the manual. The exception follows a reinstallation, and ends with a sale.
func TestMailIsClosedForAll(t *testing.T) {
	t.Parallel()
	l := newLab(t, fleet.Options{Nodes: 2, GuestsPerNode: 1})
	const node = "node-1"
	l.on(t, node, "", 3, "block", "add", "--all-vms")
	l.on(t, node, "", 3, "block", "add", "--all-vms", "--port", "tcp")
	id := strings.Fields(l.palisade(t, "block", "add", "--all-vms", "--port", "smtp", "--direction", "out", "--reason", "no-mail",
		"--wait"))[0]
	l.reaches(t, "guest1", "guest2", 25, false)
	l.reaches(t, "guest1", "guest2", 26, true)
	l.reaches(t, node, "guest2", 25, true)
	if vm, err := l.Clients[node].VM(t.Context(), "guest1"); err != nil || vm.Blocked {
		t.Errorf("the VM is shown as blocked: %v", err)
	}
	l.says(t, node, "mail out closed, as for all VMs", "explain", "guest1")
	packet := []string{"explain", "--src", l.guest(t, "guest1").Addresses[0], "--dst", "192.0.2.25", "--port", "25"}
	l.says(t, node, "block "+id+" on all VMs: packets to this port are dropped", packet...)
	l.says(t, node, "to anywhere: pass, except to the closed ports tcp/25", "explain", "--src", "guest1")

	exempt := func(want bool) {
		t.Helper()
		l.Eventually(t, "the kernel follows", func() error {
			set := l.inside(t, node, "nft", "list", "set", "bridge", "palisade_allvms", id+"_exempt_tap")
			return errorUnless(strings.Contains(set, l.guest(t, "guest1").Tap) == want, set)
		})
		l.reaches(t, "guest1", "guest2", 25, want)
	}
	l.palisade(t, "successor", "follow", "address")
	l.palisade(t, "vm", "set", "guest1", "--owner", "ann")
	l.palisade(t, "block", "except", id, "guest1", "--note", "ticket 4711", "--for", "1y")
	l.on(t, node, "", 3, "block", "except", id, "guest1")
	exempt(true)
	l.reaches(t, "guest2", "guest1", 25, false)
	l.says(t, node, "exception from block "+id, packet...)
	installed, err := l.Reinstall(t.Context(), "guest1")
	if err != nil {
		t.Fatal(err)
	}
	l.says(t, node, installed.VM, "exemption", "ls")
	exempt(true)
	l.palisade(t, "vm", "set", installed.VM, "--owner", "bob")
	exempt(false)
	l.palisade(t, "block", "lift", id, "--wait")
	l.reaches(t, "guest1", "guest2", 25, true)
}
