package networks

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/test/rig"
)

// spiedSite returns a site whose nodes do not allow clear text, and whose router counts the pings that it can read in VXLAN packets.
// node-3 is alone in the second subnet.
func spiedSite(t *testing.T, program string) *site {
	t.Helper()
	dir, err := os.MkdirTemp("", "site") //nolint:usetesting // the paths of sockets must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	r := rig.Start(t, rig.Binaries{Dir: dir, Palisade: program}, fleet.Options{Nodes: 3, Segments: 2, GuestsPerNode: -1, NoClearText: true})
	s := &site{Fleet: r.Fleet, router: r.Prefix + "-r0"}
	in(t, s.router, "nft", "add table inet spy { counter read {}; chain seen { type filter hook forward priority 0; "+
		"udp dport 4789 @th,64,8 8 @th,224,16 0x0800 @th,312,8 1 counter name read; udp dport != { 4789, 7421 } drop; }; }")
	return s
}

// read returns how many packets the router has read since the last call.
func (s *site) read(t *testing.T) int {
	t.Helper()
	n, _ := strconv.Atoi(regexp.MustCompile(`packets (\d+)`).FindStringSubmatch(in(t, s.router, "nft", "reset counter inet spy read"))[1])
	return n
}

// awaitReadable waits until the VM is online, and the router can read its packets or can't.
func (v *vm) awaitReadable(t *testing.T, want bool) {
	t.Helper()
	eventually(t, fmt.Sprint("the router reads the VM's packets: ", want), func() error {
		v.site.read(t)
		online := v.pings(t, outside)
		n := v.site.read(t)
		return errorIf(!online || n > 0 != want, fmt.Sprintf("online: %v, packets read: %d", online, n))
	})
}

func (s *site) stopAgent(t *testing.T, node string) {
	t.Helper()
	if err := s.KillAgent(t.Context(), node, syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
}

func (s *site) launchAgent(t *testing.T, node string) {
	t.Helper()
	if err := s.LaunchAgent(t.Context(), node); err != nil {
		t.Fatal(err)
	}
}

func debianWithAgents(t *testing.T) nstest.Debian {
	t.Helper()
	return nstest.Debian{
		Modules:  []string{"veth", "nf_tables", "bridge", "vxlan"},
		Programs: []string{binary(t), "bridge", "ping", "unshare", "mount", "hostname", "nice", "wg"},
		OwnClock: true,
	}
}

// TestReleaseTunnelsAreEncrypted runs in Debian's kernel, because the kernels of many test machines have no WireGuard.
//
//test:norace it runs under emulation
func TestReleaseTunnelsAreEncrypted(t *testing.T) {
	t.Parallel()
	if !nstest.InDebian() {
		t.Log(debianWithAgents(t).Run(t, "^"+t.Name()+"$"))
		return
	}
	s := spiedSite(t, binary(t))
	s.followFirewallAdvice(t, "node-3")
	v := s.newVM(t, "10.90.9.1/16", routerA, s.into("br0"))
	v.start(t, "node-1")
	v.migrate(t, "node-3")
	v.awaitLink(t, "node-1", "node-2")
	v.reaches(t, outside, true)

	t.Log("without agents")
	ends := []string{"node-1", "node-3"}
	for _, node := range ends {
		s.stopAgent(t, node)
	}
	if !v.pings(t, outside) {
		t.Error("the tunnel needs an agent")
	}

	t.Log("after a reboot of both ends, at which one has lost its key")
	home, _ := s.Node("node-1")
	if err := os.Remove(filepath.Join(home.Dir, "data", "tunnel.key")); err != nil {
		t.Fatal(err)
	}
	for _, node := range ends {
		ip(t, s.ns(node), "link delete palwg", "rule delete table 4790")
		in(t, s.ns(node), "sh", "-c", "nft flush ruleset; for l in /sys/class/net/pv*; do ip link delete ${l##*/}; done")
		s.launchAgent(t, node)
	}
	v.reaches(t, outside, true)

	t.Log("after a takeover")
	v.awaitLink(t, "node-1", "node-2")
	s.says(t, true, "", "node", "drain", "node-1")
	v.awaitLink(t, "node-2", "")
	v.reaches(t, outside, true)
	if n := s.read(t); n != 0 {
		t.Errorf("the router has read %d packets", n)
	}

	t.Log("inside the hoster's own WireGuard")
	s.says(t, true, "", "node", "undrain", "node-1")
	s.useOwnWireGuard(t, "node-1", "node-2", "node-3")
	other := s.newVM(t, "10.90.9.2/16", routerA, s.into("br0"))
	other.start(t, "node-1")
	other.migrate(t, "node-3")
	other.awaitLink(t, "node-1", "")
	other.reaches(t, outside, true)
	v.awaitReadable(t, false)
	tunnel := "pv" + strings.TrimPrefix(other.bridge(t), "ps")
	if entries := in(t, s.ns("node-3"), "bridge", "fdb", "show", "dev", tunnel); strings.Contains(entries, "palwg") {
		t.Errorf("the tunnel is encrypted twice:\n%s", entries)
	}
	for _, id := range []string{v.id, other.id} {
		if out, _ := s.palisade(t, "vm", "show", id); strings.Contains(out, "not encrypted") {
			t.Error(out)
		}
	}
}

// followFirewallAdvice starts a node with a firewall that names its uplink, and adds the rule that its status asks for.
func (s *site) followFirewallAdvice(t *testing.T, node string) {
	t.Helper()
	const problem, rule = "encryption_unavailable", `iifname "palwg" udp dport 4789 accept`
	s.stopAgent(t, node)
	in(t, s.ns(node), "nft", `add table inet hoster { chain in { type filter hook input priority 0; policy drop; `+
		`iifname { "lo", "br0", "wg0" } accept; }; }`)
	s.launchAgent(t, node)
	if err := s.AwaitReady(t.Context()); err != nil { // until it has the state, the node knows no token
		t.Fatal(err)
	}
	s.awaitProblem(t, node, "insert '"+rule+"' into its input chain; VMs that move between it and another subnet get no tunnel", true)
	if problems := s.problems(t, node); strings.Count(problems, problem) != 1 {
		t.Errorf("want the problem only on %s:\n%s", node, problems)
	}
	in(t, s.ns(node), "nft", "insert rule inet hoster in "+rule)
	s.awaitProblem(t, node, problem, false)
	for _, n := range s.Nodes() {
		eventually(t, "the trials leave nothing on "+n.Netns, func() error {
			left := in(t, n.Netns, "sh", "-c", "ip link show up; ip rule; nft list tables")
			return errorIf(strings.Contains(left, "palwg") || strings.Contains(left, "palisade_wireguard"), left)
		})
	}
}

// useOwnWireGuard connects nodes by a WireGuard network, and names their addresses in it in [move].
func (s *site) useOwnWireGuard(t *testing.T, nodes ...string) {
	t.Helper()
	in(t, s.router, "nft", "insert rule inet spy seen udp dport 51820 accept")
	for i, node := range nodes {
		n, _ := s.Node(node)
		ip(t, n.Netns, "link add wg0 up type wireguard", fmt.Sprintf("addr add 172.31.0.%d/24 dev wg0", i+1))
		in(t, n.Netns, "sh", "-c", `wg genkey > "$0"; wg set wg0 listen-port 51820 private-key "$0"`, filepath.Join(n.Dir, "wg0.key"))
	}
	for i, node := range nodes {
		n, _ := s.Node(node)
		address, key := fmt.Sprint("172.31.0.", i+1), strings.TrimSpace(in(t, n.Netns, "wg", "show", "wg0", "public-key"))
		for _, peer := range nodes {
			in(t, s.ns(peer), "wg", "set", "wg0", "peer", key, "allowed-ips", address, "endpoint", n.Addresses[0]+":51820")
		}
		s.configure(t, node, fmt.Sprintf("address = %q", address))
	}
}

// configure adds the section [move] to the config of a node, and restarts its agent.
func (s *site) configure(t *testing.T, node, key string) {
	t.Helper()
	n, _ := s.Node(node)
	path := filepath.Join(n.Dir, "agent.toml")
	text, err := os.ReadFile(path)
	if err = errors.Join(err, os.WriteFile(path, fmt.Appendf(text, "[move]\n%s\n", key), 0o600)); err != nil {
		t.Fatal(err)
	}
	s.restartAgent(t, node)
	if err := s.AwaitAnswer(t.Context(), node); err != nil {
		t.Fatal(err)
	}
}

// TestReleaseTunnelsStayEncryptedInAnUpgrade begins with a tunnel of the last release, and ends with the way back.
//
//test:norace it runs under emulation
func TestReleaseTunnelsStayEncryptedInAnUpgrade(t *testing.T) {
	t.Parallel()
	if !nstest.InDebian() {
		debian, previous := debianWithAgents(t), os.Getenv("PALISADE_PREVIOUS")
		if previous == "" {
			testenv.Skip(t, "needs the build of the last release in PALISADE_PREVIOUS, which make release-check sets")
		}
		link := filepath.Join(t.TempDir(), "previous")
		if err := os.Symlink(previous, link); err != nil {
			t.Fatal(err)
		}
		debian.Programs = append(debian.Programs, link)
		t.Log(debian.Run(t, "^"+t.Name()+"$"))
		return
	}
	const old = "/bin/previous"
	s := spiedSite(t, old)
	replace := func(node, program string) {
		t.Helper()
		s.stopAgent(t, node)
		if err := s.UseBinary(node, program); err != nil {
			t.Fatal(err)
		}
		s.launchAgent(t, node)
		if err := s.AwaitAnswer(t.Context(), node); err != nil {
			t.Fatal(err)
		}
	}
	v := s.newVM(t, "10.90.9.1/16", routerA, s.into("br0"))
	v.start(t, "node-1")
	v.migrate(t, "node-3")
	v.awaitLink(t, "node-1", "node-2")
	v.awaitReadable(t, false)

	lost := v.countLosses(t)
	for _, program := range []string{binary(t), old} {
		replace("node-3", program)
		replace("node-1", program)
	}
	if n := lost(); n > 5 {
		t.Errorf("the VM was offline: it lost %d pings, of 10 a second", n)
	}
	if n := s.read(t); n != 0 {
		t.Errorf("the router has read %d packets", n)
	}
	v.awaitReadable(t, false)
}

// TestReleaseATunnelInClearTextBecomesEncrypted begins with a home node that can't encrypt, and then removes one obstacle after the other.
//
//test:norace it runs under emulation
func TestReleaseATunnelInClearTextBecomesEncrypted(t *testing.T) {
	t.Parallel()
	if !nstest.InDebian() {
		t.Log(debianWithAgents(t).Run(t, "^"+t.Name()+"$"))
		return
	}
	s := spiedSite(t, binary(t))
	s.configure(t, "node-3", "allow_clear_text = true")
	restartHome := func(script string) {
		t.Helper()
		s.stopAgent(t, "node-1")
		in(t, s.ns("node-1"), "sh", "-c", script)
		s.launchAgent(t, "node-1")
		if err := s.AwaitAnswer(t.Context(), "node-1"); err != nil {
			t.Fatal(err)
		}
	}
	restartHome("ip link delete palwg; ip link add palwg type bridge")
	s.awaitProblem(t, "node-1", "node-1 can't encrypt tunnels", true)
	v := s.newVM(t, "10.90.9.1/16", routerA, s.into("br0"))
	v.start(t, "node-1")
	v.migrate(t, "node-3")
	v.awaitLink(t, "node-1", "")
	v.awaitReadable(t, true)

	lost := v.countLosses(t)
	in(t, s.ns("node-3"), "nft", `add table inet closed { chain in { type filter hook input priority 0; iifname "palwg" drop; }; }`)
	restartHome("ip link delete palwg")
	s.awaitProblem(t, "node-1", "node-1 can't encrypt tunnels", false)
	v.awaitReadable(t, true)
	in(t, s.ns("node-3"), "nft", "delete table inet closed")
	v.awaitReadable(t, false)
	if n := lost(); n > 5 {
		t.Errorf("the VM was offline: it lost %d pings, of 10 a second", n)
	}
}

// countLosses lets the VM ping the outside, until the returned function is called.
func (v *vm) countLosses(t *testing.T) (lost func() int) {
	t.Helper()
	var out strings.Builder
	ping := exec.CommandContext(t.Context(), "ip", "netns", "exec", v.ns, "ping", "-q", "-i", "0.1", outside)
	ping.Stdout = &out
	if err := ping.Start(); err != nil {
		t.Fatal(err)
	}
	return func() int {
		t.Helper()
		err := errors.Join(ping.Process.Signal(os.Interrupt), ping.Wait())
		counts := regexp.MustCompile(`(\d+) packets transmitted, (\d+) `).FindStringSubmatch(out.String())
		if counts == nil {
			t.Fatalf("ping: %v\n%s", err, &out)
		}
		sent, _ := strconv.Atoi(counts[1])
		received, _ := strconv.Atoi(counts[2])
		return sent - received
	}
}

// TestSlowClearTextNeedsConsent keeps the home node from encrypting on any kernel: another interface has the name of its WireGuard.
func TestSlowClearTextNeedsConsent(t *testing.T) {
	t.Parallel()
	const problem = "encryption_unavailable"
	s := spiedSite(t, binary(t))
	s.stopAgent(t, "node-1")
	in(t, s.ns("node-1"), "sh", "-c", "ip link delete palwg; ip link add palwg type bridge")
	s.launchAgent(t, "node-1")
	if err := s.AwaitAnswer(t.Context(), "node-1"); err != nil {
		t.Fatal(err)
	}
	s.awaitProblem(t, "node-1", problem+" node-1 can't encrypt tunnels: interface palwg exists and is not Palisade's", true)
	v := s.newVM(t, "10.90.9.1/16", routerA, s.into("br0"))
	v.start(t, "node-1")
	v.await(t, "can't leave", func(d *document) bool { return strings.Contains(d.Details.Move.Stuck, "get no tunnel") })

	v.tell(t, "node-3", "incoming")
	s.awaitProblem(t, "node-3", "can't encrypt tunnels", true)
	s.awaitProblem(t, "node-3", "set allow_clear_text in [move] if", true)
	if links := in(t, s.ns("node-3"), "ip", "link", "show", "type", "vxlan"); links != "" {
		t.Fatalf("a tunnel without consent:\n%s", links)
	}

	s.configure(t, "node-1", "allow_clear_text = true")
	v.migrate(t, "node-3")
	v.awaitLink(t, "node-1", "")
	v.awaitReadable(t, true)
	s.awaitProblem(t, "node-1", problem+" node-1", false)
	s.says(t, true, "the tunnel is not encrypted", "vm", "show", v.id)
}
