package demo

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/deploy/fleet"
)

// TestTheDemoSuggestsWhatItCanDo: a single node has no other one to migrate to, and a QEMU VM can't misbehave.
func TestTheDemoSuggestsWhatItCanDo(t *testing.T) {
	for _, c := range []struct {
		nodes              int
		netns              string
		migrate, misbehave bool
	}{{2, "pal-vm1", true, true}, {1, "pal-vm1", false, true}, {2, "", true, false}} {
		var out bytes.Buffer
		guest := fleet.GuestStatus{Name: "guest1", Node: "node-1", Netns: c.netns, Addresses: []string{"10.90.1.1"}}
		printTries(&cli.Globals{Stdout: &out}, "palisade", "demo", fleet.Status{
			Nodes:  []fleet.NodeStatus{{Name: "node-1", Netns: "pal1"}, {Name: "node-2", Netns: "pal2"}}[:c.nodes],
			Guests: []fleet.GuestStatus{guest},
		})
		if text := out.String(); strings.Contains(text, "demo migrate guest1 node-2") != c.migrate ||
			strings.Contains(text, "demo migrate") != c.migrate || strings.Contains(text, "demo misbehave") != c.misbehave {
			t.Errorf("%+v: %s", c, text)
		}
	}
}

func TestTheTunnelLeadsToTheAddressThatTheUserCameBy(t *testing.T) {
	t.Setenv("SUDO_USER", "")
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	for connection, want := range map[string]string{
		"":                                     "ssh -L 18441:127.0.0.1:18441 root@" + host,
		"198.51.100.7 50000 203.0.113.5 22":    "ssh -L 18441:127.0.0.1:18441 root@203.0.113.5",
		"2001:db8::7 50000 2001:db8:1::5 2222": "ssh -p 2222 -L 18441:127.0.0.1:18441 root@2001:db8:1::5",
	} {
		if got := tunnel("18441", connection); got != want {
			t.Errorf("%q: %q, want %q", connection, got, want)
		}
	}
	t.Setenv("SUDO_USER", "ann")
	if got := tunnel("18441", ""); !strings.HasSuffix(got, " ann@"+host) {
		t.Errorf("for a user of sudo: %q", got)
	}
}
