package test

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/nstest"
)

// discards reports whether the kernel outside the fleet has a route that discards packets to an address.
func discards(t *testing.T, prefix, address string) bool {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "ip", "-n", prefix+"-n0", "route", "show", address).CombinedOutput()
	if err != nil {
		t.Fatalf("ip route: %v\n%s", err, out)
	}
	return strings.HasPrefix(string(out), "blackhole")
}

// TestSlowABlackholeEndsWithTheLeader: BIRD outside the fleet discards packets to a blocked guest. After most agents have died, the last
// one withdraws the route after a little more than a minute, and its kernel continues to block the guest.
func TestSlowABlackholeEndsWithTheLeader(t *testing.T) {
	t.Parallel()
	section := fmt.Sprintf("[upstream]\npeer = %q\npeer_as = 64500\nlocal_as = 65001\n", mailHost)
	l := newLab(t, fleet.Options{GuestsPerNode: 1, Config: section})
	dir := t.TempDir()
	(&post{dir: dir}).write(t, "bird.conf", `router id 192.0.2.1;
protocol device { }
protocol kernel { ipv4 { export all; }; }
protocol bgp nodes {
	local `+mailHost+` as 64500;
	neighbor range 10.90.0.0/16 as 65001;
	ipv4 { import filter { if (65535, 666) ~ bgp_community then { dest = RTD_BLACKHOLE; accept; } reject; }; export none; };
}
`)
	path := func(name string) string { return filepath.Join(dir, name) }
	bird := []string{"netns", "exec", l.Prefix + "-n0", "bird", "-f", "-s", path("control"), "-P", path("pid"), "-c", path("bird.conf")}
	nstest.Run(t, exec.CommandContext(t.Context(), "ip", bird...))

	last := l.Nodes()[0]
	victim := l.Guests()[0].Addresses[0]
	l.Eventually(t, "all nodes have a session", func() error {
		if out := l.must(t, last, "upstream"); strings.Count(out, "since ") != len(l.Nodes()) {
			return errors.New(out)
		}
		return nil
	})
	if out := l.must(t, last, "block", "add", victim, "--upstream", "--reason", "attack"); !strings.Contains(out, victim+"/32") {
		t.Errorf("the answer does not name the route: %s", out)
	}
	l.Eventually(t, "the router has the route from all nodes", func() error {
		if out := l.must(t, last, "upstream"); strings.Count(out, "sent at ") != len(l.Nodes()) {
			return errors.New(out)
		}
		return nil
	})
	l.Eventually(t, "the router discards packets to the guest", func() error { // BIRD gives the route to its kernel a moment later
		if !discards(t, l.Prefix, victim) {
			return errors.New("its kernel has no such route")
		}
		return nil
	})
	for _, n := range l.Nodes()[1:] {
		if err := l.KillAgent(t.Context(), n.Name, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
	}
	alone := time.Now()
	l.Within(t, 2*time.Minute, "the last node withdraws the route", func() error {
		if discards(t, l.Prefix, victim) {
			return errors.New("the router still has it")
		}
		return nil
	})
	if after := time.Since(alone); after < 30*time.Second {
		t.Errorf("the route was withdrawn after only %s: a mere election, which can take as long, would withdraw it, too", after)
	}
	if rules := l.Ruleset(t, last.Name); !strings.Contains(rules, victim) {
		t.Error("the kernel of the last node no longer blocks the guest")
	}
}
