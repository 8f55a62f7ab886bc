package nft

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestNATOfBridgedPackets shows why inet postrouting looks up packets that a bridge has already checked: with br_netfilter, NAT can give
// them a blocked address. The NAT rules are added after the block, and the drivers are not told.
func TestNATOfBridgedPackets(t *testing.T) {
	const translated = "10.7.0.77"
	for name, chain := range map[string]string{
		"stateful":  "type nat hook postrouting priority 100; ip saddr %s snat to %s",
		"stateless": "type filter hook postrouting priority 100; ip saddr %s ip saddr set %s",
	} {
		t.Run(name, func(t *testing.T) {
			h, s := newBlockBed(t), newListState(t)
			h.brNetfilter(1)
			expectCut := func(by string) {
				t.Helper()
				cut, other := h.Flow(h.Blocked, h.Innocent, false), h.Flow(h.Host, h.Innocent, false)
				cut.Send(10)
				other.Send(10)
				wait.Until(t, "the later packets of the node have arrived", func() bool { return other.Lost() == 0 })
				if n := h.Innocent.Received(cut.ID); n > 0 {
					t.Errorf("%d packets have passed %s", n, by)
				}
			}
			address := netip.MustParsePrefix(translated + "/32")
			block := h.commit(fsm.AddBlock{Target: fsm.Target{Prefix: address}})
			h.Host.NS.Run("nft", "table ip other { chain post { "+fmt.Sprintf(chain, h.Blocked.V4, translated)+"; }; }")
			expectCut("the block")

			h.lift(block)
			free := h.Flow(h.Blocked, h.Innocent, false)
			free.Send(10)
			wait.Until(t, "translated packets arrive without the block", func() bool { return free.Lost() == 0 })

			s.put("feed", []netip.Prefix{address})
			s.block("feed", fsm.Out)
			bring(t, openLists(t, h.Host.NS), s.change())
			expectCut("the list")
		})
	}
}
