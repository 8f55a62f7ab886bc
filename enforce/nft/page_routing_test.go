package nft

import (
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/enforce/page"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/replay"
)

// TestThePageOnAStrictNode checks that visitors get the suspension page on a node with reverse path filters and a stateful firewall.
// enforce/page/DESIGN.md describes cheaper designs that fail on such a node.
func TestThePageOnAStrictNode(t *testing.T) {
	h := newBlockBed(t)
	h.Host.NS.Run("sysctl", "-qw", "net.ipv4.conf.all.rp_filter=1", "net.ipv4.conf.all.src_valid_mark=1", "net.ipv4.tcp_fwmark_accept=1")
	h.Host.NS.RunInput(`table inet firewall {
	chain prerouting { type filter hook prerouting priority 10; meta l4proto tcp fib saddr . mark . iif oif missing drop; }
	chain output { type filter hook output priority 0; ct state established accept; meta l4proto tcp drop; }
}`, "nft", "-f", "-")
	h.commit(blocks(targets(h.Routed)["VM"], fsm.AddBlock{Terms: fsm.Terms{Kind: fsm.Redirect}})...)
	defer h.servePage()()
	h.getThePage("on a strict node", h.Routed, h.Outside)

	// After DNAT, the kernel routes the packets by an address that is not blocked. Visitors must still get the page.
	h.Host.NS.RunInput(`table inet nat { chain to { type nat hook prerouting priority -100
	ip daddr `+h.Routed.V4.String()+` dnat ip to `+h.Innocent.V4.String()+`
	ip6 daddr `+h.Routed.V6.String()+` dnat ip6 to `+h.Innocent.V6.String()+`; }; }`, "nft", "-f", "-")
	h.getThePage("with DNAT", h.Routed, h.Outside)
}

func (h *blockBed) getThePage(when string, of *endpoint, visitors ...*endpoint) {
	h.t.Helper()
	for _, from := range visitors {
		for _, v6 := range []bool{false, true} {
			if got, err := get(h.t.Context(), from, of, v6); got != "suspended" {
				h.t.Errorf("%s, IPv6 %t: %s got %q, %v", when, v6, from.Name, got, err)
			}
		}
	}
}

// TestPageRoutingRulesMatchNoPort checks that no routing rule matches a port, because such a rule slows down all routed packets. The test
// starts with the rules that a killed agent of an earlier release leaves behind, which do match one.
func TestPageRoutingRulesMatchNoPort(t *testing.T) {
	h := newBlockBed(t)
	for _, family := range []string{"-4", "-6"} {
		h.Host.NS.RunInput(`rule add priority 10 fwmark 0x70616c02 dport 8079 table 0x70616c02
rule add priority 10 fwmark 0x70616c02 dport 8081 table 0x70616c02
rule add priority 10 fwmark 7 table 7
route add local default dev lo table 0x70616c02`, "ip", family, "-batch", "-")
	}
	rules := func() string { return h.Host.NS.Run("ip", "-4", "rule") + h.Host.NS.Run("ip", "-6", "rule") }
	h.commit(blocks(targets(h.Routed)["VM"], fsm.AddBlock{Terms: fsm.Terms{Kind: fsm.Redirect}})...)
	stop := h.servePage()
	h.getThePage("after a killed agent", h.Routed, h.Outside, h.Host)
	for rule := range strings.Lines(rules()) {
		if strings.Contains(rule, "port") {
			t.Errorf("the kernel reads ports for the rule %s", rule)
		}
	}
	stop()
	if left := rules(); strings.Contains(left, "0x70616c0") || strings.Count(left, "lookup 7") != 2 {
		t.Errorf("these rules are left, want only those of others:\n%s", left)
	}
}

// TestPageRoutingIsTheSameWithoutAPortMatch replays random frames through the page's routing rules, and through a rule that also matches
// the page's port. Both must forward the same frames, and deliver the same number locally.
func TestPageRoutingIsTheSameWithoutAPortMatch(t *testing.T) {
	n := replay.New(t)
	guests := elements(prefix("10.7.0.0/24"), prefix("fd07::/64"), prefix("10.8.0.2"), prefix("fd08::2"))
	apply(t, adopted(t, n.Namespace), 1, slices.Concat(as("bridge_525400000701", tap("vnet1"), tap("vnet2"), tap("eth0")),
		as("redirect_in", guests...), as("page_8081", guests...), as("here", mac("52:54:00:00:00:02"))), nil)
	n.RunInput(statelessNAT, "nft", "-f", "-")
	frames := replay.Frames(t, rand.New(rand.NewPCG(1, 0)), 3000)
	replayAll := func() ([]string, string) {
		var left []string
		var taken strings.Builder
		for _, netfilter := range []bool{false, true} {
			for _, filter := range []string{"rp_filter=0", "rp_filter=1"} {
				n.Netfilter(netfilter)
				n.Run("sysctl", "-qw", "net.ipv4.conf.all.src_valid_mark=1", "net.ipv4.conf.all."+filter)
				n.Run("nft",
					"table inet taken { chain in { type filter hook input priority 0; tcp dport 8081 counter; meta length > 0 counter; }; }")
				left = append(left, n.Replay(frames)...)
				taken.WriteString(n.Run("nft", "list table inet taken"))
				n.Run("nft", "delete table inet taken")
			}
		}
		return left, taken.String()
	}

	var listeners []net.Listener
	n.Do(func() (err error) {
		listeners, err = page.Listen(t.Context(), pagePort)
		return err
	})
	got, taken := replayAll()
	for _, l := range listeners {
		noError(t, l.Close())
	}
	for _, family := range []string{"-4", "-6"} {
		n.RunInput("rule add priority 10 fwmark 0x70616c02 dport 8081 table 7\nroute add local default dev lo table 7",
			"ip", family, "-batch", "-")
	}
	want, wantTaken := replayAll()
	replay.Compare(t, slices.Repeat(frames, 4), got, want)
	if taken != wantTaken || strings.Contains(taken, "packets 0 ") {
		t.Errorf("the node has taken\n%s\nwant some visitors, and\n%s", taken, wantTaken)
	}
}
