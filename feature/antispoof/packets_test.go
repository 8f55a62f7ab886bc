package antispoof

import (
	"regexp"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestAGuestSendsAsItselfAlone sends forged frames and permitted ones from a guest, while the guest is bound to its addresses and while it
// is not.
func TestAGuestSendsAsItselfAlone(t *testing.T) {
	b := testnet.New(t)
	// With br_netfilter, the bridge itself would drop frames that it can't read.
	b.Host.NS.Run("sysctl", "-qw", "net.bridge.bridge-nf-call-iptables=0", "net.bridge.bridge-nf-call-ip6tables=0",
		"net.bridge.bridge-nf-call-arptables=0")
	k := antiSpooferOf(t, b.Host.NS)
	end := frameOf(everybody, macOwn, ether4, inIP4("10.7.0.2", "10.7.0.5", 253, []byte("palisade")...)...)
	check := func(what string, bound bool) {
		t.Helper()
		w := newWireTap(t, b.Blocked, b.Innocent)
		sent := map[uint32]string{}
		want := map[string]bool{}
		for _, s := range spoofs() {
			sent[w.send(s.frame)] = s.what
			want[s.what] = s.pass || !bound && !strings.Contains(s.what, "spanning tree") // no bridge forwards these frames
		}
		got := w.arrived(w.send(end))
		for n, s := range sent {
			if got[n] != want[s] {
				t.Errorf("%s: %s: arrived %t, want %t", what, s, got[n], want[s])
			}
		}
	}
	check("nobody bound", false)
	k.only("vnet1", macOwn, "10.7.0.2", "fd07::2", "10.7.8.0/24", "fd07:8::/64")
	check("bound", true)
	b.Check(t, "bound")
	dropped, err := k.tables.Counters(t.Context(), droppedSet)
	if err != nil {
		t.Fatal(err)
	}
	want := uint64(0)
	for _, s := range spoofs() {
		if !s.pass {
			want++
		}
	}
	if c := dropped["vnet1"]; c.Packets < want || c.Packets > want+20 || c.Bytes == 0 {
		t.Errorf("%+v were dropped of the guest, want some more than %d", dropped, want)
	}
	k.only("vnet1", macOther, "10.7.0.9")
	k.only("vnet1", macOwn, "10.7.0.2", "fd07::2", "10.7.8.0/24", "fd07:8::/64")
	check("bound again", true)
	k.only("vnet2", "52:54:00:00:00:03", "10.7.0.5")
	check("another bound", false)
	clear(k.nics)
	k.sync()
	if text := b.Host.NS.Run("nft", "list", "ruleset"); strings.Contains(text, "palisade") {
		t.Errorf("nobody is bound, and the kernel holds\n%s", text)
	}
}

// TestOfAGuestWithoutAddressesTheHardwareAddressIsBound: a VM without known IP addresses is only restricted to its hardware addresses.
func TestOfAGuestWithoutAddressesTheHardwareAddressIsBound(t *testing.T) {
	b := testnet.New(t)
	b.Host.NS.Run("sysctl", "-qw", "net.bridge.bridge-nf-call-iptables=0", "net.bridge.bridge-nf-call-ip6tables=0",
		"net.bridge.bridge-nf-call-arptables=0")
	k := antiSpooferOf(t, b.Host.NS)
	k.only("vnet1", macOwn)
	w := newWireTap(t, b.Blocked, b.Innocent)
	sent := map[uint32]string{}
	for _, s := range spoofs() {
		sent[w.send(s.frame)] = s.what
	}
	got := w.arrived(w.send(frameOf(everybody, macOwn, ether4, inIP4("10.7.0.2", "10.7.0.5", 253, []byte("palisade")...)...)))
	for n, s := range sent {
		want := map[string]bool{
			"another IPv4": true, "an IPv4 beside its prefix": true, "another IPv6": true, "another link-local address": true,
			"ARP for another":             true,
			"is another's address taken?": true, "another's address told": true,
			"something else of nobody": true, "something else of nobody over IPv6": false,
		}
		pass, said := want[s]
		for _, x := range spoofs() {
			if x.what == s && !said {
				pass = x.pass
			}
		}
		if got[n] != pass {
			t.Errorf("%s: arrived %t, want %t", s, got[n], pass)
		}
	}
	b.Check(t, "its hardware address bound")
}

// TestARoutedGuestIsBound: a routed guest can only send from its own addresses, too, and the host ignores ARP packets in which it claims
// another one.
func TestARoutedGuestIsBound(t *testing.T) {
	b := testnet.New(t)
	k := antiSpooferOf(t, b.Host.NS)
	const macRouted = "52:54:00:00:00:04"
	toHost := "52:54:00:00:08:04"
	w := newWireTap(t, b.Routed, b.Outside)
	check := func(what string, bound bool) {
		t.Helper()
		var sent []uint32
		var want []bool
		send := func(pass bool, src, mac string) {
			n, payload := w.numbered()
			sent, want = append(sent, n), append(want, pass || !bound)
			if strings.Contains(src, ":") {
				w.raw(frameOf(toHost, mac, ether6, inIP6(src, "fd09::8002", 253, payload...)...))
			} else {
				w.raw(frameOf(toHost, mac, ether4, inIP4(src, "10.9.0.130", 253, payload...)...))
			}
		}
		send(false, "10.8.0.7", macRouted)
		send(false, "fd08::7", macRouted)
		send(false, "10.8.0.2", macOther)
		send(true, "fd08::2", macRouted)
		send(true, "10.8.0.2", macRouted)
		got := w.arrived(sent[len(sent)-1])
		for i, n := range sent {
			if got[n] != want[i] {
				t.Errorf("%s: packet %d: arrived %t, want %t", what, i, got[n], want[i])
			}
		}
	}
	lie := func() string {
		w.drain()
		b.Host.NS.Run("ip", "neigh", "replace", "10.8.0.7", "lladdr", "52:54:00:00:00:77", "dev", "rt0", "nud", "stale")
		w.raw(frameOf(toHost, macRouted, etherARP, arpOf(1, macRouted, "10.8.0.7", "10.8.0.1")...))
		n, payload := w.numbered()
		w.raw(frameOf(toHost, macRouted, ether4, inIP4("10.8.0.2", "10.9.0.130", 253, payload...)...))
		w.arrived(n)
		return b.Host.NS.Run("ip", "neigh", "show", "10.8.0.7", "dev", "rt0")
	}
	check("nobody bound", false)
	if text := lie(); !strings.Contains(text, macRouted) {
		t.Errorf("no VM is restricted, but the host did not learn the address that an ARP packet claims: %s", text)
	}
	k.only("rt0", macRouted, "10.8.0.2", "fd08::2")
	check("bound", true)
	b.Check(t, "a routed guest bound")
	if text := lie(); strings.Contains(text, macRouted) {
		t.Errorf("the VM is restricted, but the host learned a foreign address from its ARP packet: %s", text)
	}
	b.Host.NS.Run("sysctl", "-qw", "net.bridge.bridge-nf-call-iptables=1", "net.bridge.bridge-nf-call-ip6tables=1")
	check("br_netfilter", true)
	b.Check(t, "br_netfilter")
}

// TestRestrictionsSurviveRestartsAndOtherPrograms: a restart writes nothing, and what another program changes is found and undone.
func TestRestrictionsSurviveRestartsAndOtherPrograms(t *testing.T) {
	n := testnet.NewNamespace(t)
	k := antiSpooferOf(t, n)
	k.only("vnet1", macOwn, "10.7.0.2", "fd07::2", "10.7.8.0/24")
	list := func() string { return n.Run("nft", "-a", "list", "ruleset") } // with handles, which change with whatever is written anew
	before := list()
	k.restart()
	k.sync()
	if after := list(); after != before {
		t.Errorf("a restart wrote to the kernel:\n%s\nbefore:\n%s", after, before)
	}
	if err := k.tables.Check(t.Context()); err != nil {
		t.Error(err)
	}
	whole := n.Run("nft", "list", "ruleset")
	for _, harm := range []string{
		"delete element bridge palisade_source macs { vnet1 . 52:54:00:00:00:02 }",
		"add element inet palisade_source a4_32 { vnet1 . 10.7.0.9 }",
		"flush chain bridge palisade_source arp4",
		"insert rule bridge palisade_source guest accept",
		"delete table arp palisade_source",
		"add table inet palisade_source { flags dormant; }",
		"flush ruleset",
		"flush ruleset\n" + whole, // as a saved firewall does
	} {
		n.RunInput(harm+"\n", "nft", "-f", "-")
		wait.Until(t, harm+" is found", func() bool { return k.tables.Check(t.Context()) != nil })
		k.sync()
		if now := n.Run("nft", "list", "ruleset"); len(now) != len(whole) { // the order of sets may differ
			t.Errorf("%s: then\n%s\nwant\n%s", harm, now, whole)
		}
	}
}

// olderTables are tables that an earlier build with other rules has left in the kernel. There is none for ARP.
const olderTables = `
table bridge palisade_source {
	set taps { type ifname; elements = { "vnet1" }; }
	set dropped { type ifname; counter; elements = { "vnet1" }; }
	set macs { type ifname . ether_addr; elements = { "vnet1" . 52:54:00:00:00:02 }; }
	set a4_32 { type ifname . ipv4_addr; elements = { "vnet1" . 10.7.0.2 }; }
	set a6_128 { type ifname . ipv6_addr; elements = { "vnet1" . fe80::5054:ff:fe00:2 }; }
	chain guest { iifname . ether saddr != @macs drop; goto other; }
	chain other { ether type ip iifname . ip saddr != @a4_32 drop; }
	chain prerouting { type filter hook prerouting priority -510; iifname @taps jump guest; }
}
table inet palisade_source {
	set enforced { type mark . mark; elements = { 0x0 . 0x7 comment "log index 7" }; }
	set taps { type ifname; elements = { "vnet1" }; }
}`

// TestRestrictionsOfOlderBuildsAreTakenOver: tables, sets and hooks stay, so that VMs are restricted at every moment.
func TestRestrictionsOfOlderBuildsAreTakenOver(t *testing.T) {
	n := testnet.NewNamespace(t)
	n.RunInput(olderTables, "nft", "-f", "-")
	handles := regexp.MustCompile(`(table|set|chain) .*# handle \d+`)
	before := handles.FindAllString(n.Run("nft", "-a", "list", "ruleset"), -1)
	g := antiSpooferOf(t, n)
	g.only("vnet1", macOwn, "10.7.0.2")
	after := n.Run("nft", "-a", "list", "ruleset")
	for _, handle := range before {
		if strings.Contains(after, handle) == strings.Contains(handle, "chain other") {
			t.Errorf("%q: want all to stay but the chain that is not used any more", handle)
		}
	}
	if err := g.tables.Check(t.Context()); err != nil {
		t.Error(err)
	}
	clear(g.nics)
	g.sync()
	if left := n.Run("nft", "list", "ruleset"); left != "" {
		t.Errorf("nobody is bound, and the kernel holds\n%s", left)
	}
}
