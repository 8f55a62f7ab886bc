package test

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
)

// TestSlowALinkIsRepaired damages a link in several ways while clients use it. The link runs over IPv6.
func TestSlowALinkIsRepaired(t *testing.T) {
	const section, home, far = "[move]\n", "node-1", "node-4"
	l := newLab(t, fleet.Options{Nodes: 4, Segments: 2, GuestsPerNode: 1, Config: section})
	for _, n := range l.Nodes() {
		l.reconfigure(t, n.Name, section, fmt.Sprintf("%saddress = %q\n", section, n.Addresses[1]))
	}
	if err := l.AwaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Run("no connection breaks", func(t *testing.T) {
		f := l.Flows(t)
		clients := f.Clients("guest1", "guest2", "guest4")
		all := clients.All()
		f.Passing(all)
		l.Move(t, "guest1", far)
		f.Passing(all)
		out, err := l.Exec(t.Context(), far, "ip", "-brief", "link", "show", "type", "vxlan")
		found := regexp.MustCompile(`^pv(\d+)`).FindSubmatch(out)
		if err != nil || found == nil {
			t.Fatalf("%s has no tunnel: %v\n%s", far, err, out)
		}
		tunnel, bridge := "pv"+string(found[1]), "ps"+string(found[1])

		for _, damage := range [][]string{
			{far, "ip", "link", "set", l.Guests()[0].Tap, "master", "br0"}, // as after a restart of libvirtd
			{far, "ip", "link", "delete", tunnel},
			{far, "ip", "link", "set", bridge, "down"},
			{far, "ip", "link", "delete", bridge},
			{home, "ip", "link", "delete", tunnel},
			{home, "ip", "link", "set", tunnel, "nomaster"},
		} {
			l.run(t, damage[0], damage[1:]...)
			t.Logf("%v: UDP passes again after %v", damage, f.Restored(clients.UDP, time.Now()).Round(time.Millisecond))
			f.Passing(all)
		}

		t.Log("both nodes lose their ends, and start without a majority")
		l.kill(t, nodes...)
		l.run(t, home, "ip", "link", "delete", tunnel)
		l.run(t, far, "ip", "link", "delete", tunnel)
		l.run(t, far, "ip", "link", "set", l.Guests()[0].Tap, "master", "br0")
		l.run(t, far, "ip", "link", "delete", bridge)
		for _, node := range []string{home, far} {
			if err := l.CutNode(t.Context(), node); err != nil {
				t.Fatal(err)
			}
			if err := l.LaunchAgent(t.Context(), node); err != nil {
				t.Fatal(err)
			}
		}
		f.Passing(all)
		f.Unbroken(clients)
	})
	t.Run("new connections send no fragments", func(t *testing.T) { l.sendsNoFragments(t, "guest1") })
}
