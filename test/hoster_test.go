package test

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/probe"
)

// TestSlowAHostersNetwork has the cases of a real hoster's network that TestBystandersNoticeNothing does not draw. They share a fleet.
func TestSlowAHostersNetwork(t *testing.T) {
	t.Parallel()
	l := newHoster(t)
	for _, c := range []struct {
		name string
		test func(*testing.T, *lab)
	}{
		{"private and failover addresses are no problem", sharedAddressesAreNoProblem},
		{"a block of a private prefix names its users", privatePrefixNamesItsUsers},
		{"a shared network is blocked on all nodes", sharedNetworkIsBlockedEverywhere},
		{"the page tracks no connections", pageTracksNoConnections},
		{"a stopped VM has a page", stoppedVMHasAPage},
		{"a suspended VM gets its lease", suspendedVMGetsItsLease},
		{"a reinstalled VM keeps its settings", reinstalledVMKeepsItsSettings},
	} {
		t.Run(c.name, func(t *testing.T) {
			defer l.Heal(t)
			c.test(t, l)
		})
	}
}

func (l *lab) inside(t *testing.T, where string, argv ...string) string {
	t.Helper()
	out, err := l.Exec(t.Context(), where, argv...)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(out))
}

func (l *lab) guest(t *testing.T, name string) fleet.Guest {
	t.Helper()
	g, err := l.Guest(name)
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func sharedAddressesAreNoProblem(t *testing.T, l *lab) {
	for _, name := range []string{"alice-web", "nat-a", "carol-standby"} {
		if out := l.on(t, "node-1", "", 0, "block", "add", name, "--dry-run"); strings.Contains(out, "also cuts") {
			t.Errorf("a block of %s: %s", name, out)
		}
	}
	l.Block(t, "node-1", client.Target{Account: "carol"})
	for _, n := range l.Nodes() {
		if !strings.Contains(l.Ruleset(t, n.Name), fleet.FailoverAddress) {
			t.Errorf("the account is blocked, and %s does not drop its failover address", n.Name)
		}
	}
}

func privatePrefixNamesItsUsers(t *testing.T, l *lab) {
	if out := l.on(t, "node-1", "", 3, "block", "add", "192.168.0.0/24"); !strings.Contains(out, "known to use it: alice, bob") {
		t.Errorf("the refusal is %s", out)
	}
	f := l.Flows(t)
	paths := l.Paths(t, "bob")
	private := paths[len(paths)-1].Start(f)
	f.Passing(private)
	l.on(t, "node-1", "", 0, "block", "add", "192.168.0.0/24", "--force", "--wait", "--timeout", "20s")
	f.Silent(private, time.Now())
}

// sharedNetworkIsBlockedEverywhere: once an admin has said that a network is shared, a blocked VM's address is dropped on other nodes too.
func sharedNetworkIsBlockedEverywhere(t *testing.T, l *lab) {
	f := l.Flows(t)
	other := l.Paths(t, "dave")[0].Start(f) // has the same address on another node
	l.Block(t, "node-1", client.Target{VM: "nat-a"})
	f.Passing(other)
	l.on(t, "node-1", "", 0, "network", "set", "172.16.0.0/24", "shared")
	l.Eventually(t, "node-3 drops the address", func() error {
		if !strings.Contains(l.Ruleset(t, "node-3"), "172.16.0.2 counter") {
			return errors.New("it is in no set")
		}
		return nil
	})
	f.Silent(other, time.Now())
	if cut := l.saidToBeCutOff(t); !slices.Contains(cut, "nat-a") {
		t.Errorf("cut off are %q", cut)
	}
	if out := l.on(t, "node-1", "", 0, "explain", "--vm", "nat-b"); !strings.Contains(out, "an address that VM vm107 has too") {
		t.Errorf("explain says %s", out)
	}
	l.on(t, "node-1", "", 0, "network", "set", "172.16.0.0/24", "private")
	f.Passing(other)
}

// pageTracksNoConnections looks at node-1, which has no other firewall. With br_netfilter it would track every bridged packet.
func pageTracksNoConnections(t *testing.T, l *lab) {
	l.inside(t, "node-1", "sysctl", "-w", "net.bridge.bridge-nf-call-iptables=1", "net.bridge.bridge-nf-call-ip6tables=1")
	listening := func() bool { return l.inside(t, "node-1", "ss", "-Hltn", "sport = :8079") != "" }
	if listening() {
		t.Error("the port of the page is open, although nothing is redirected")
	}
	f := l.Flows(t)
	others := f.UDP("bob-web", fleet.Outside)
	for _, kind := range []string{"redirect", "reject", "gate"} {
		target := map[string]string{"redirect": "alice-web", "reject": "alice-db", "gate": "carol-active"}[kind]
		l.add(t, client.BlockRequest{Target: client.Target{VM: target}, Kind: kind})
	}
	l.getsThePage(t, fleet.Outside, l.guest(t, "alice-web").Addresses...)
	f.Passing(others)
	if n := l.inside(t, "node-1", "cat", "/proc/sys/net/netfilter/nf_conntrack_count"); n != "0" {
		t.Errorf("the node tracks %s connections", n)
	}
	l.Heal(t)
	l.Eventually(t, "the port of the page is closed, and its routing rule is gone", func() error {
		if rules := l.inside(t, "node-1", "ip", "rule"); listening() || strings.Contains(rules, "fwmark") {
			return errors.New(rules)
		}
		return nil
	})
}

// getsThePage checks that a visitor gets the page at each address, and that HTTPS is refused at once. The visitor has to ask for the
// address anew.
func (l *lab) getsThePage(t *testing.T, visitor string, addresses ...string) {
	t.Helper()
	for _, text := range addresses {
		address := netip.MustParseAddr(text)
		l.Eventually(t, visitor+" gets the page at "+text, func() error {
			l.inside(t, visitor, "ip", "neigh", "flush", "to", text)
			return l.pageAt(t, visitor, text)
		})
		if _, err := l.visit(t, visitor, address, 443); err == nil || !strings.Contains(err.Error(), "refused") {
			t.Errorf("HTTPS from %s to %s: %v", visitor, text, err)
		}
	}
}

// pageAt returns an error unless a visitor gets the page of a redirect at an address.
func (l *lab) pageAt(t *testing.T, visitor, address string) error {
	t.Helper()
	if page, err := l.visit(t, visitor, netip.MustParseAddr(address), 80); !strings.Contains(page, " 503 ") {
		return errors.Join(err, fmt.Errorf("the answer is %.80q", page))
	}
	return nil
}

// TestSlowAVMInAnotherSubnetHasAPage: its home node answers, because the router would drop answers from the other subnet.
func TestSlowAVMInAnotherSubnetHasAPage(t *testing.T) {
	t.Parallel()
	l := newLab(t, fleet.Options{Nodes: 2, Segments: 2, GuestsPerNode: 1})
	l.Move(t, "guest1", "node-2")
	f := l.Flows(t)
	own := f.UDP("guest1", fleet.Outside)
	f.Passing(own)
	block, since := l.add(t, client.BlockRequest{Target: client.Target{VM: "guest1"}, Kind: "redirect"}), time.Now()
	for _, visitor := range []string{fleet.Outside, "guest2"} {
		l.getsThePage(t, visitor, l.guest(t, "guest1").Addresses...)
	}
	f.Silent(own, since)
	l.Lift(t, "node-1", block.ID)
	f.Passing(own)
}

func stoppedVMHasAPage(t *testing.T, l *lab) {
	g := l.guest(t, "carol-active") // its node has br_netfilter and Docker's rules
	f := l.Flows(t)
	var own []*probe.Flow
	for _, p := range l.Paths(t, "carol") {
		own = append(own, p.Start(f)...)
	}
	_, undo := suspend(t, l, g)
	routed := netip.MustParsePrefix(fleet.RoutedNetwork4).Addr().Next().String()
	l.getsThePage(t, fleet.Outside, g.Addresses[0], g.Addresses[1], routed)
	for _, visitor := range []string{"alice-web", "bob-db", "node-1", "node-2"} {
		l.getsThePage(t, visitor, g.Addresses...)
	}
	answers := func(address string, flags ...string) string {
		out, _ := l.Exec(t.Context(), fleet.Outside, slices.Concat([]string{"busybox", "arping", "-b", "-c1", "-w1", "-I", "br0"}, flags,
			[]string{address})...) // it fails if nobody answers
		return string(out)
	}
	// One probe may go unanswered. arping waits only a second after its last probe, whatever -w says, and a node ignores a probe that
	// closely follows an ARP request of the sender's own kernel.
	l.Eventually(t, "exactly one node answers, with the VM's MAC address", func() error {
		if out := answers(g.Addresses[0]); strings.Count(out, "reply from") != 1 || !strings.Contains(out, "52:54:0") {
			return errors.New(out)
		}
		return nil
	})
	if out := answers(g.Addresses[0], "-D") + answers(fleet.FailoverAddress); strings.Contains(out, "reply from") {
		t.Errorf("a node answers a test whether the address is free, or for an address that another VM has:\n%s", out)
	}
	undo()
	f.Passing(own)
}

func suspendedVMGetsItsLease(t *testing.T, l *lab) {
	g := l.guest(t, "vm109")
	l.add(t, client.BlockRequest{Target: client.Target{VM: g.VM}, Kind: "redirect"})
	l.inside(t, g.VM, "ip", "addr", "del", g.Addresses[0]+"/16", "dev", "eth0") // as when its lease has ended
	l.getsThePage(t, fleet.Outside, g.Addresses[0])
	l.inside(t, g.VM, "busybox", "udhcpc", "-f", "-q", "-n", "-t", "20", "-T", "1", "-s", l.Dir()+"/guests/lease.sh", "-x", "hostname:"+g.VM)
	if out := l.inside(t, g.VM, "ip", "-4", "addr", "show", "eth0"); !strings.Contains(out, g.Addresses[0]) {
		t.Errorf("the VM has not got its address: %s", out)
	}
}

func reinstalledVMKeepsItsSettings(t *testing.T, l *lab) {
	g := l.guest(t, "alice-db")
	for _, command := range []string{
		"successor follow name", "vm set alice-db --anti-spoofing on --address 198.51.100.64/29",
		"incident thresholds --vm alice-db traffic_month=2000 mail=5000", "policy set news --vm alice-db --mode tell",
		"exemption add alice-db --reason unpaid --for 7d",
	} {
		l.on(t, "node-1", "", 0, strings.Fields(command)...)
	}
	l.inside(t, g.VM, "ip", "addr", "add", "10.90.9.9/32", "dev", "eth0")
	reinstall(t, l, g)
	installed := l.guest(t, g.Name)
	if out := l.on(t, "node-1", "", 0, "-o", "json", "policy", "ls"); !strings.Contains(out, installed.VM) {
		t.Errorf("the policy has stayed with the old VM: %s", out)
	}
	l.Eventually(t, "anti-spoofing is in force", func() error {
		if !strings.Contains(l.inside(t, g.Node, "nft", "list", "table", "bridge", "palisade_source"), installed.MAC) {
			return errors.New("the new MAC address is not in the kernel")
		}
		return nil
	})
	f, since := l.Flows(t), time.Now()
	outside, _ := l.Ends(t, fleet.Outside)
	forged := f.One("forged", fleet.Outside, probe.End{Netns: g.Netns, Addr: netip.MustParseAddr("10.90.9.9")}, outside)
	f.Passing(f.UDP(g.Name, fleet.Outside))
	f.Silent([]*probe.Flow{forged}, since)
}
