package nft

import (
	"testing"

	"github.com/palisade/palisade/fsm"
)

// TestThePageOnAStrictNode checks that visitors get the suspension page on a node with reverse path filters and a stateful firewall.
// enforce/page/DESIGN.md describes cheaper designs that fail on such a node.
func TestThePageOnAStrictNode(t *testing.T) {
	h := newHolds(t)
	h.Host.NS.Run("sysctl", "-qw", "net.ipv4.conf.all.rp_filter=1", "net.ipv4.conf.all.src_valid_mark=1", "net.ipv4.tcp_fwmark_accept=1")
	h.Host.NS.RunInput(`table inet firewall {
	chain prerouting { type filter hook prerouting priority 10; meta l4proto tcp fib saddr . mark . iif oif missing drop; }
	chain output { type filter hook output priority 0; ct state established accept; meta l4proto tcp drop; }
}`, "nft", "-f", "-")
	h.commit(blocks(targets(h.Routed)["VM"], fsm.AddBlock{Kind: fsm.Redirect})...)
	defer h.servePage()()
	for _, v6 := range []bool{false, true} {
		if got, err := get(t.Context(), h.Outside, h.Routed, v6); got != "suspended" {
			t.Errorf("IPv6 %t: the visitor got %q, %v", v6, got, err)
		}
	}
}
