package test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/probe"
)

// TestUnblockingForAWhileAndInPart counts the packets of two guests that one block covers, while support frees one of them or both.
func TestUnblockingForAWhileAndInPart(t *testing.T) {
	t.Parallel()
	l := newLab(t, fleet.Options{Nodes: 1, GuestsPerNode: 2})
	run := func(command string) time.Time {
		t.Helper()
		l.on(t, "node-1", "", 0, strings.Fields(command+" --wait --timeout 60s")...)
		return time.Now()
	}
	// returned waits until a block applies to all of its target again.
	returned := func(id string) time.Time {
		t.Helper()
		l.Eventually(t, id+" is back", func() error {
			b, err := l.Clients["node-1"].Block(t.Context(), id)
			if err == nil && (b.State != "active" || len(b.Exceptions) > 0 || len(b.Receipts) == 0) {
				err = fmt.Errorf("%+v", b)
			}
			return err
		})
		return time.Now()
	}
	flows, paths := l.Flows(t), map[string][]*probe.Flow{}
	for _, guest := range []string{"guest1", "guest2"} {
		l.on(t, "node-1", "", 0, "vm", "set", guest, "--owner", "alice")
		l.Pin(t, fleet.Outside, guest)
		paths[guest] = flows.UDP(fleet.Outside, guest)[:2] // IPv4, both ways
		flows.Passing(paths[guest])
	}
	first, second := paths["guest1"], paths["guest2"]
	address := netip.MustParseAddr(l.guest(t, "guest1").Addresses[0])
	network := netip.PrefixFrom(address, 29).Masked().String()
	l.on(t, "node-1", network, 0, "list", "put", "feed", "-")

	for _, target := range []client.Target{{Account: "alice"}, {Prefix: network}, {List: "feed"}} {
		w, err := l.Clients["node-1"].AddBlock(t.Context(), client.BlockRequest{Target: target, Force: true}, client.Write{})
		if err != nil {
			t.Fatal(err)
		}
		id := w.Block.ID
		blocked := returned(id)
		run("unblock " + address.String() + " --only")
		if target.List != "" {
			l.on(t, "node-1", netip.PrefixFrom(address, 28).Masked().String(), 0, "list", "put", "feed", "-", "--force")
			l.awaitEnforced(t)
		}
		flows.Passing(first)
		run("unblock guest1 --for 1s --from " + id)
		flows.Silent(first, returned(id))
		flows.Silent(second, blocked)

		run("unblock " + id + " --for 3d")
		flows.Passing(second)
		run("unblock " + id + " --for 1s")
		flows.Silent(second, returned(id))

		run("unblock " + id)
		flows.Passing(second)
		flows.Silent(second, run("block undo "+id))
		run("unblock " + id)
	}
}
