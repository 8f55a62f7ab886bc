package test

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
)

const wireGuardPort = 51820

// TestSlowLinksRunThroughWireGuard sets up the nodes as docs/guides/move.md says: a WireGuard network between them, and each
// node's address in it in [move]. The links also get another port than the default.
//
// It does not run in parallel: beside three other fleets, wireguard-go is too slow for the clients' traffic.
func TestSlowLinksRunThroughWireGuard(t *testing.T) {
	const section, linkPort = "[move]\n", 4790
	l := newLab(t, fleet.Options{Nodes: 4, Segments: 2, GuestsPerNode: 1, Config: section})
	for node, address := range l.wireGuard(t) {
		l.reconfigure(t, node, section, fmt.Sprintf("%saddress = %q\nport = %d\n", section, address, linkPort))
	}
	if err := l.AwaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	const inRouter = "inet %s { chain in { type filter hook forward priority 0; udp dport %d counter; }; }"
	readable := l.counter(t, fleet.Router, fmt.Sprintf(inRouter, "readable", linkPort))
	encrypted := l.counter(t, fleet.Router, fmt.Sprintf(inRouter, "encrypted", wireGuardPort))

	t.Run("no client notices moves and a takeover", func(t *testing.T) {
		f := l.Flows(t)
		clients := f.Clients("guest1", "guest2", "guest4")
		f.Passing(clients.All())
		for _, to := range []string{"node-4", "node-3"} {
			l.Move(t, "guest1", to)
			f.Passing(clients.All())
		}
		home, _ := l.cutHome(t, f, clients)
		if err := l.PlugIn(t.Context(), home); err != nil {
			t.Fatal(err)
		}
		if err := l.AwaitReady(t.Context()); err != nil {
			t.Fatal(err)
		}
		f.Unbroken(clients)
	})

	t.Run("new connections send no fragments", func(t *testing.T) { l.sendsNoFragments(t, "guest1") })

	// A bridge that has forgotten the router's MAC address floods WireGuard's packets to all ports.
	t.Run("packets of the link do not enter the link", func(t *testing.T) {
		const fromTunnels = `bridge looped { chain in { type filter hook prerouting priority 0; iifname "pv*" udp dport %d counter; }; }`
		looped, home := l.counter(t, "node-3", fmt.Sprintf(fromTunnels, wireGuardPort)), l.links(t, "guest1")[0].Home
		l.run(t, home, "ip", "link", "set", "eth0", "type", "bridge_slave", "learning", "off", "fdb_flush")
		l.run(t, fleet.Outside, "ping", "-c", "3", "-i", "0.1", l.Guests()[0].Addresses[0])
		if n := looped(); n != 0 {
			t.Errorf("%d packets of WireGuard came through the link", n)
		}
	})

	if plain, hidden := readable(), encrypted(); plain != 0 || hidden == 0 {
		t.Errorf("the router between the nodes saw %d VXLAN packets and %d of WireGuard", plain, hidden)
	}
}

// runWireGuard starts wireguard-go with a higher CPU priority than the agents, so that a busy machine does not delay its packets.
// nice alone is not enough: Linux may first divide the CPU between sessions (autogroup in sched(7)). So wireguard-go also gets
// its own session with a high priority.
const runWireGuard = `exec setsid sh -c 'echo -10 > /proc/self/autogroup; exec nice -n -10 wireguard-go --foreground wg0'`

// wireGuard connects all nodes with each other through WireGuard, and returns their addresses in that network. It uses wireguard-go,
// because not every kernel has WireGuard.
func (l *lab) wireGuard(t *testing.T) map[string]netip.Addr {
	t.Helper()
	inside, keys, peers := map[string]netip.Addr{}, t.TempDir(), map[string][]string{}
	for i, n := range l.Nodes() {
		inside[n.Name] = netip.AddrFrom4([4]byte{172, 31, 0, byte(i + 1)})
		public, err := l.Exec(t.Context(), n.Name, "sh", "-c", `umask 077; wg genkey | tee "$0" | wg pubkey`, filepath.Join(keys, n.Name))
		if err != nil {
			t.Fatal(err)
		}
		peers[n.Name] = []string{"peer", strings.TrimSpace(string(public)), "allowed-ips", inside[n.Name].String(),
			"endpoint", fmt.Sprintf("%s:%d", n.Addresses[0], wireGuardPort)}
	}
	for node, address := range inside {
		l.loops(t, node, runWireGuard)
		settings := []string{"wg", "set", "wg0", "listen-port", strconv.Itoa(wireGuardPort), "private-key", filepath.Join(keys, node)}
		for other, peer := range peers {
			if other != node {
				settings = append(settings, peer...)
			}
		}
		l.Eventually(t, "WireGuard runs on "+node, func() error {
			_, err := l.Exec(t.Context(), node, settings...)
			return err
		})
		l.run(t, node, "ip", "address", "add", address.String()+"/24", "dev", "wg0")
		l.run(t, node, "ip", "link", "set", "wg0", "mtu", "1420", "up")
	}
	return inside
}

// counter adds an nftables table with one counter, and returns a function that reads how many packets it has counted. table starts with
// the family and the name.
func (l *lab) counter(t *testing.T, where, table string) (packets func() int) {
	t.Helper()
	l.run(t, where, "nft", "add table "+table)
	return func() int {
		t.Helper()
		out, err := l.Exec(t.Context(), where, append([]string{"nft", "list", "table"}, strings.Fields(table)[:2]...)...)
		found := regexp.MustCompile(`counter packets (\d+)`).FindSubmatch(out)
		if err != nil || found == nil {
			t.Fatalf("no counter in %s: %v\n%s", where, err, out)
		}
		n, err := strconv.Atoi(string(found[1]))
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
}
