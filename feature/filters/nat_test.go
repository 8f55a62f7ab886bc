package filters

import (
	"net/netip"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/testnet"
)

// masquerade gives the node's address to all that it routes into the bridge.
func (b *bed) masquerade() {
	b.registerNode()
	b.Host.NS.RunInput(`table inet nat {
	chain in { type filter hook prerouting priority -300; iifname "br0" notrack; } # or the other direction would be a reply
	chain out { type nat hook postrouting priority 100; oifname "br0" masquerade; }
}
`, "nft", "-f", "-")
}

func TestASenderIsJudgedBeforeTheNodesNAT(t *testing.T) {
	b := newBed(t)
	b.masquerade()
	only := b.block(fsm.Target{ToVM: "bridged"}, allowOnly(b.Outside))
	b.checkExplained("only the office", openOnlyTo(b.Blocked, b.Outside))
	if r := b.receipt(only); r.Packets != 3*2*packets {
		t.Errorf("the receipt is %+v", r)
	}
	b.Host.NS.ReloadRuleset()
	b.fleet.Apply(fsm.LiftBlock{ID: only.ID})

	out := b.block(fsm.Target{ToAccount: "bob"}, fsm.Terms{From: sendersAt(b.Outside)})
	b.checkExplained("a sender is kept out", b.fromOutsideTo(b.Innocent))
	b.fleet.Apply(fsm.LiftBlock{ID: out.ID})

	b.putList("cn", networksOf(b.Outside, 5), nil)
	b.fleet.Apply(fsm.GrantExemption{Subject: fsm.Target{Account: "bob"}, From: fsm.Cause{On: fsm.Target{List: "cn"}}})
	b.block(fsm.Target{AllVMs: true}, fsm.Terms{From: &fsm.Senders{List: "cn"}})
	b.checkExplained("a country, and an exempt account", b.fromOutsideTo(b.Blocked, b.Routed))
}

func TestWithoutTheVMsAddressAPortStaysClosedBehindNAT(t *testing.T) {
	b := newBed(t)
	b.masquerade()
	nic := b.nics["bridged"][0]
	nic.Addresses = nil
	delete(b.nics, "bridged")
	b.run("nameless", "ann", nic)
	b.block(fsm.Target{ToVM: "nameless"}, allowOnly(b.Outside))
	b.check("no address", openOnlyTo(b.Blocked))
}

func TestAFilterOfAVMWithItsNeighboursAddressSparesTheNeighbour(t *testing.T) {
	b := newBed(t)
	b.masquerade()
	nic := b.nics["bridged"][0]
	nic.Addresses = []netip.Addr{b.Innocent.V4, b.Innocent.V6}
	b.run("bridged", "ann", nic)
	b.block(fsm.Target{ToVM: "bridged"}, allowOnly(b.Innocent))
	b.check("an address of two", func(f *testnet.Flow) bool { return f.To == b.Blocked && f.From != b.Innocent })
}
