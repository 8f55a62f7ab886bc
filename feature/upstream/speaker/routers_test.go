package speaker

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// daemon runs a program in a namespace until the test ends.
func daemon(t *testing.T, n testnet.Namespace, name string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(context.Background(), "nsenter", append([]string{"--net=" + n.Path(), name}, args...)...)
	out, err := os.CreateTemp(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
		if text, _ := os.ReadFile(out.Name()); t.Failed() {
			t.Logf("%s: %s", name, text)
		}
	})
}

func write(t *testing.T, path, text string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

// example returns the manual's config for a router, with the addresses of the test network.
func example(t *testing.T, router string) string {
	t.Helper()
	page, err := os.ReadFile("../../../docs/guides/upstream.md")
	_, text, found := strings.Cut(string(page), "```"+router+"\n")
	if err != nil || !found {
		t.Fatalf("the manual has no example for %s: %v", router, err)
	}
	text, _, _ = strings.Cut(text, "```")
	return strings.NewReplacer("192.0.2.1 ", "10.8.0.1 ", "192.0.2.2 ", "10.8.0.2 ").Replace(text)
}

// bird runs BIRD, and returns the function that lists its routes.
func bird(t *testing.T, n testnet.Namespace) (routes func() string) {
	dir := t.TempDir()
	control := filepath.Join(dir, "control")
	daemon(t, n, "bird", "-f", "-s", control, "-P", filepath.Join(dir, "pid"), "-c", write(t, filepath.Join(dir, "bird.conf"), `
router id 10.8.0.1;
protocol device { }
protocol kernel { ipv4 { export all; }; }
protocol kernel { ipv6 { export all; }; }
`+example(t, "bird")))
	return func() string {
		out, _ := n.Try("", "birdc", "-r", "-s", control, "show", "route", "table", "all", "all")
		return out
	}
}

// frr runs zebra and bgpd of FRR. The routes get a next hop that leads nowhere, as most providers do it. FRR applies its filter a second
// after the start, and asks for all routes again then.
func frr(t *testing.T, n testnet.Namespace) (routes func() string) {
	dir, err := os.MkdirTemp("/var/tmp", "frr") //nolint:usetesting // the daemons give up root's rights, and could not enter t.TempDir
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	n.Run("ip", "route", "add", "blackhole", "192.0.2.66/32")
	n.Run("ip", "route", "add", "blackhole", "100::1/128")
	if err := os.Chmod(dir, 0o777); err != nil { // the daemons give up root's rights
		t.Fatal(err)
	}
	common := []string{"--vty_socket", dir, "-z", filepath.Join(dir, "zebra.api"), "--log", "stdout", "-P", "0"}
	empty := write(t, filepath.Join(dir, "zebra.conf"), "")
	daemon(t, n, "/usr/lib/frr/zebra", append(common, "-i", filepath.Join(dir, "zebra.pid"), "-f", empty)...)
	wait.Until(t, "zebra runs", func() bool { _, err := os.Stat(filepath.Join(dir, "zebra.api")); return err == nil })
	daemon(t, n, "/usr/lib/frr/bgpd", append(common, "-i", filepath.Join(dir, "bgpd.pid"), "-f", write(t, filepath.Join(dir, "bgpd.conf"), `
bgp route-map delay-timer 1
`+example(t, "frr")))...)
	show := func(what ...string) string {
		args := []string{"--vty_socket", dir}
		for _, one := range what {
			args = append(args, "-c", "show bgp "+one)
		}
		out, _ := n.Try("", "vtysh", args...)
		return out
	}
	wait.Until(t, "bgpd runs", func() bool { return strings.Contains(show("neighbors"), "10.8.0.2") })
	return func() string { return show("ipv4", "ipv4 10.7.0.2/32", "ipv6", "ipv4 flowspec detail") }
}

// TestSlowRoutersDiscardTheFlood: the host of the test network plays the provider's router, and its routed guest plays the node that
// speaks BGP with it. Packets are counted where they arrive.
func TestSlowRoutersDiscardTheFlood(t *testing.T) {
	for name, start := range map[string]func(*testing.T, testnet.Namespace) func() string{"BIRD": bird, "FRR": frr} {
		t.Run(name, func(t *testing.T) {
			b := testnet.New(t)
			routes := start(t, b.Host.NS)
			s := New(Options{
				Peer: netip.MustParseAddrPort("10.8.0.1:179"), PeerAS: 64500, LocalAS: 64501, Password: password("s3cret"),
				NextHop6: b.Routed.V6, Communities: []uint32{blackhole}, Log: slog.New(slog.DiscardHandler),
				LargeCommunities: [][3]uint32{{64500, 0, 666}}, Source: b.Routed.V4,
			})
			ctx, cancel := context.WithCancel(t.Context())
			done := make(chan struct{})
			go func() {
				defer close(done)
				b.Routed.NS.Do(func() error { return s.Run(ctx) })
			}()
			stop, said := func() { cancel(); <-done }, ""
			defer func() {
				if stop(); t.Failed() {
					t.Log(said)
				}
			}()

			victim := []*testnet.Flow{b.Flow(b.Outside, b.Blocked, false), b.Flow(b.Outside, b.Blocked, true)}
			other := b.Flow(b.Outside, b.Innocent, false)
			passes := func(f *testnet.Flow) bool {
				before := f.To.Received(f.ID)
				f.Send(1)
				time.Sleep(2 * time.Millisecond)
				return f.To.Received(f.ID) > before
			}
			rule := Route{To: b.Innocent.V4, Protocol: 17, First: 53, Last: 53}
			s.Announce([]Route{{To: b.Blocked.V4}, {To: b.Blocked.V6}, rule})
			wait.Until(t, "each route has its receipt", func() bool {
				receipts := s.Receipts()
				return len(receipts) == 3 && !slices.ContainsFunc(receipts, func(r Receipt) bool { return r.At.IsZero() })
			})
			for _, f := range victim {
				wait.Until(t, fmt.Sprint("the router discards ", f), func() bool { said = routes(); return !passes(f) })
			}
			wait.Until(t, "the router has the FlowSpec rule and the large community", func() bool {
				text := routes()
				return strings.Contains(text, "10.7.0.5") && strings.Contains(text, "53") &&
					(strings.Contains(text, "(64500, 0, 666)") || strings.Contains(text, "64500:0:666"))
			})
			discarded := victim[0].To.Received(victim[0].ID)
			victim[0].Send(500)
			other.Send(500)
			if got := other.Arrived(t, 500); got != 500 || victim[0].To.Received(victim[0].ID) != discarded {
				t.Errorf("%d of 500 packets reached another VM, and %d the victim", got, victim[0].To.Received(victim[0].ID)-discarded)
			}
			s.Announce([]Route{{To: b.Blocked.V6}})
			wait.Until(t, "the victim is back after the withdrawal", func() bool { return passes(victim[0]) })
			stop()
			wait.Until(t, "the router forgets the rest with the session", func() bool { return passes(victim[1]) })
		})
	}
}
