package test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
)

// TestSlowFilters types the usual commands for filters, and has a server outside connect to two customers.
func TestSlowFilters(t *testing.T) {
	t.Parallel()
	l := newLab(t, fleet.Options{Nodes: 1, GuestsPerNode: 2})
	run := func(command, want string) {
		t.Helper()
		if text := l.on(t, "node-1", "", 0, strings.Fields(command)...); !strings.Contains(text, want) {
			t.Errorf("palisade %s does not say %q:\n%s", command, want, text)
		}
	}
	own := l.startMirrors(t, "guest1")
	neighbour4, neighbour6 := l.Ends(t, "guest2")
	paths := append(slices.Clone(own), &mirror{server: own[0].server, guest: neighbour4}, &mirror{server: own[1].server, guest: neighbour6})
	// want has the open ports of guest1 over IPv4 and IPv6, and then those of guest2.
	reaches := func(want string) {
		t.Helper()
		l.Eventually(t, "the server reaches the ports "+want, func() error {
			var open [][]uint16
			for _, m := range paths {
				open = append(open, m.openPorts())
			}
			return errorUnless(fmt.Sprint(open) == "["+want+"]", fmt.Sprint("it reaches ", open))
		})
	}
	const everything = "[22 80] [22 80] [80] [80]"
	reaches(everything)
	run("vm set guest1 --owner acct-42", "")

	run("block add guest1 --from 198.51.100.53 --wait", "b1")
	reaches("[] [22 80] [80] [80]")
	run("explain guest1", "no packets from 198.51.100.53")
	run("vm show guest1", "no packets from 198.51.100.53")
	if b, err := l.Clients["node-1"].Block(t.Context(), "b1"); err != nil || b.Counters == nil || b.Counters.Packets == 0 {
		t.Errorf("the block has counted no packets: %+v, %v", b, err)
	}
	run("unblock guest1 --from 198.51.100.53 --wait", "lifted")

	run("block add guest1 --port 22 --except-from 198.51.100.0/24 --wait", "closed for all of IPv6")
	reaches("[22 80] [80] [80] [80]")
	run("block edit b2 --except-from 203.0.113.0/24 --wait", "b2")
	reaches("[80] [80] [80] [80]")
	run("block edit b2 --except-from 2001:db8::/64 --port 80 --wait", "b2")
	reaches("[22] [22 80] [80] [80]")
	run("unblock b2 --wait", "lifted")

	l.on(t, "node-1", "198.51.100.0/24\n2001:db8::/64\n", 0, "list", "put", "cn", "-")
	run("block add acct-42 --account --from-list cn --new-only --wait", "b3")
	reaches("[] [] [80] [80]")
	l.expectOneWay(t, own)

	run("block add --all-vms --from-list cn --new-only --wait", "b4")
	run("unblock b3 --wait", "lifted")
	reaches("[] [] [] []")
	run("exemption add guest1 --list cn", "b4")
	reaches("[22 80] [22 80] [] []")

	l.on(t, "node-1", "198.51.100.0/24\n", 0, "list", "put", "cn", "-", "--wait")
	reaches("[22 80] [22 80] [] [80]")
	if text := l.on(t, "node-1", "", 0, "explain", "--from", "198.51.100.53", "--port", "80"); !strings.Contains(text, "b4 on all VMs") {
		t.Errorf("explain does not name the block on all VMs:\n%s", text)
	}

	run("unblock b4 --wait", "lifted")
	reaches(everything)
	if tables := l.inside(t, "node-1", "nft", "list", "tables"); strings.Contains(tables, "palisade_peers") {
		t.Errorf("a fleet without filters has tables for them:\n%s", tables)
	}
}
