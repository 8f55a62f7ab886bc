package nft

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// arpWatch counts the ARP packets that reach a namespace's own stack.
const arpWatch = `table arp watch {
	counter heard { }
	chain input { type filter hook input priority 300; counter name heard; }
}`

// TestARPWithoutABridge: a node routes to a guest. If the guest is blocked, ARP between the two is dropped as well, separately for each
// direction. Reject and redirect let ARP pass, as on bridges, because the node answers in the place of the guest.
func TestARPWithoutABridge(t *testing.T) {
	b := newTestbed(t)
	host, guest := b.Host.NS, b.Routed.NS
	for _, n := range []netNS{host, guest} {
		n.RunInput(arpWatch, "nft", "-f", "-")
	}
	k := adopted(t, host)
	heard := func(n netNS) bool {
		return !strings.Contains(n.Run("nft", "reset", "counter", "arp", "watch", "heard"), "packets 0 ")
	}
	// ask sends an ARP request for an address that nobody has, so there is no answer.
	ask := func(n netNS, dev string) {
		n.Run("ip", "neigh", "replace", "10.8.0.77", "dev", dev, "nud", "none", "use")
		n.Run("ip", "neigh", "del", "10.8.0.77", "dev", dev)
	}
	fromGuest := func() { ask(guest, "eth0") }
	toGuest := func() { ask(host, "rt0") }
	for i, c := range []struct {
		treatment enforce.Treatment
		from, to  bool // directions in which ARP is dropped
	}{
		{"reject_in", false, false},
		{"redirect_out", false, false},
		{"in", false, true},
		{"out", true, false},
		{"", true, true},
	} {
		present := as(c.treatment, tap("rt0"))
		apply(t, k, uint64(2*i+1), present, nil)
		for _, way := range []struct {
			name string
			cut  bool
			ask  func()
			at   netNS
		}{{"from the guest", c.from, fromGuest, host}, {"to the guest", c.to, toGuest, guest}} {
			before := dropped(t, k, present)
			heard(way.at)
			if !way.cut {
				wait.Until(t, string(c.treatment)+": ARP passes "+way.name, func() bool { way.ask(); return heard(way.at) })
				continue
			}
			wait.Until(t, string(c.treatment)+": ARP is dropped "+way.name, func() bool { way.ask(); return dropped(t, k, present) >= before+3 })
			if heard(way.at) {
				t.Errorf("%q: ARP passes %s", c.treatment, way.name)
			}
		}
		apply(t, k, uint64(2*i+2), nil, present)
	}
	for _, way := range []struct {
		ask func()
		at  netNS
	}{{fromGuest, host}, {toGuest, guest}} {
		wait.Until(t, "ARP passes after the holds", func() bool { way.ask(); return heard(way.at) })
	}
}

func dropped(t *testing.T, k *Kernel, present []enforce.Element) uint64 {
	t.Helper()
	counters, err := k.Counters(t.Context(), present)
	if err != nil {
		t.Fatal(err)
	}
	return counters[present[0]].Packets
}

// TestWithoutARP: a kernel without nftables for ARP enforces everything else, and the log says so. Once the kernel supports ARP, its table
// is added to those that an earlier process has left.
func TestWithoutARP(t *testing.T) {
	n := newNetNS(t)
	var log bytes.Buffer
	k := open(t, n, func(o *Options) { o.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	const gone = nfnetlink.Family(unix.NFPROTO_DECNET) // no kernel supports tables for it
	if err := k.choose(t.Context(), gone); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(log.String(), "CONFIG_NF_TABLES_ARP") {
		t.Errorf("the log does not name the missing kernel option: %q", log.String())
	}
	if _, err := k.load(t.Context()); err != nil {
		t.Fatal(err)
	}
	k.adopted = true
	all := slices.Concat(story(), kindStory())
	apply(t, k, 1, all, nil)
	verify(t, k)
	if d, err := k.Check(t.Context()); err != nil || !d.None() {
		t.Errorf("check: %+v, %v", d, err)
	}
	if out := n.Run("nft", "list", "tables"); strings.Contains(out, "arp") {
		t.Errorf("there is a table for ARP:\n%s", out)
	}
	k = open(t, n)
	if h := adopt(t, k); h.Intact || len(h.Elements) != len(all) || h.Index != 1 {
		t.Errorf("intact %t, %d of %d elements, index %d", h.Intact, len(h.Elements), len(all), h.Index)
	}
	verify(t, k)
	if out := n.Run("nft", "list", "set", "arp", "palisade", "taps"); !strings.Contains(out, `"vnet1"`) {
		t.Errorf("the table for ARP lacks the blocked interface:\n%s", out)
	}
	if h := adopt(t, open(t, n)); !h.Intact {
		t.Error("after the table for ARP was added, a new process finds something to repair")
	}
}

// TestFloodsDoNotCount: a blocked guest receives no broadcasts of its segment. They do not count as dropped packets, because nobody has
// sent them to the guest.
func TestFloodsDoNotCount(t *testing.T) {
	b := newTestbed(t)
	host, guest := b.Host.NS, b.Blocked.NS
	for _, n := range []netNS{host, guest} {
		n.RunInput(arpWatch, "nft", "-f", "-")
	}
	for n, dev := range map[netNS]string{host: "vnet1", guest: "eth0"} { // otherwise both ends would report their multicast groups
		n.Run("sysctl", "-qw", "net.ipv6.conf."+dev+".disable_ipv6=1")
	}
	k := adopted(t, host)
	heard := func(n netNS) bool {
		return !strings.Contains(n.Run("nft", "reset", "counter", "arp", "watch", "heard"), "packets 0 ")
	}
	broadcast := func(n netNS, dev string) {
		n.Run("ip", "neigh", "replace", "10.7.0.77", "dev", dev, "nud", "none", "use")
		n.Run("ip", "neigh", "del", "10.7.0.77", "dev", dev)
	}
	wait.Until(t, "the guest hears its segment", func() bool { broadcast(b.Innocent.NS, "eth0"); return heard(guest) })
	for i, treatment := range []enforce.Treatment{"in", ""} {
		present := as(treatment, tap("vnet1"), mac("52:54:00:00:00:02"), prefix("10.7.0.2"))
		sum := func() (n uint64) {
			counters, err := k.Counters(t.Context(), present)
			if err != nil {
				t.Fatal(err)
			}
			for _, c := range counters {
				n += c.Packets
			}
			return n
		}
		apply(t, k, uint64(2*i+1), present, nil)
		heard(guest)
		for range 3 {
			wait.Until(t, "the node hears the segment", func() bool { broadcast(b.Innocent.NS, "eth0"); return heard(host) })
			broadcast(host, "br0")
		}
		if n := sum(); n != 0 || heard(guest) {
			t.Errorf("%q: broadcasts count as %d packets, or the guest heard them", treatment, n)
		}
		to := b.Flow(b.Innocent, b.Blocked, false)
		wait.Until(t, "what is sent to the guest counts", func() bool { to.Send(1); return sum() >= 3 })
		if before := sum(); treatment == "" {
			wait.Until(t, "what the guest sends counts", func() bool { broadcast(guest, "eth0"); return sum() >= before+3 })
		}
		apply(t, k, uint64(2*i+2), nil, present)
		wait.Until(t, "the guest hears its segment again", func() bool { broadcast(b.Innocent.NS, "eth0"); return heard(guest) })
	}
}
