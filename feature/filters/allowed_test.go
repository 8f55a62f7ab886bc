package filters

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/testnet"
)

func allowOnly(e *testnet.Endpoint, ports ...fsm.PortRange) fsm.Terms {
	if ports == nil {
		ports = closedPort()
	}
	return fsm.Terms{Kind: fsm.Ports, Ports: ports, ExceptFrom: sendersAt(e)}
}

// openOnlyTo returns the paths to a receiver that are closed if only some senders reach it.
func openOnlyTo(receiver *testnet.Endpoint, senders ...*testnet.Endpoint) func(*testnet.Flow) bool {
	return func(f *testnet.Flow) bool { return f.To == receiver && !slices.Contains(senders, f.From) }
}

func either(a, b func(*testnet.Flow) bool) func(*testnet.Flow) bool {
	return func(f *testnet.Flow) bool { return a(f) || b(f) }
}

func TestAllowedSendersAddUpAndAVMsOwnReplaceItsAccounts(t *testing.T) {
	b := newBed(t)
	b.registerNode()
	vm, account := fsm.Target{ToVM: "bridged"}, fsm.Target{ToAccount: "ann"}
	b.block(account, allowOnly(b.Outside))
	b.block(account, allowOnly(b.Innocent, fsm.PortRange{Protocol: 17, First: testnet.Port - 5, Last: testnet.Port + 5}))
	routed := openOnlyTo(b.Routed, b.Outside, b.Innocent)
	b.checkExplained("two of an account", either(routed, openOnlyTo(b.Blocked, b.Outside, b.Innocent)))

	b.block(vm, allowOnly(b.Routed, fsm.PortRange{Protocol: 17, First: 53, Last: 53}))
	b.checkExplained("the VM's own on another port", either(routed, openOnlyTo(b.Blocked, b.Outside, b.Innocent)))
	b.block(vm, allowOnly(b.Routed))
	b.checkExplained("the VM's own", either(routed, openOnlyTo(b.Blocked, b.Routed)))
	b.block(vm, allowOnly(b.Outside))
	b.checkExplained("two of the VM", either(routed, openOnlyTo(b.Blocked, b.Routed, b.Outside)))

	b.block(account, fsm.Terms{From: sendersAt(b.Outside)})
	b.Host.NS.ReloadRuleset()
	b.checkExplained("from wins", either(openOnlyTo(b.Routed, b.Innocent), openOnlyTo(b.Blocked, b.Routed)))
}

func TestAllowedSendersAddUpOnlyOnceTheUpgradeIsFinal(t *testing.T) {
	b := newBedInFormat(t, fsm.FormatAllowedSendersAddUp-1)
	b.registerNode()
	b.block(fsm.Target{ToVM: "bridged"}, allowOnly(b.Outside))
	b.block(fsm.Target{ToVM: "bridged"}, allowOnly(b.Routed))
	b.checkExplained("as on the nodes of 0.11", openOnlyTo(b.Blocked, b.Host))
	b.fleet.Apply(fsm.FinishUpgrade{Format: fsm.Format})
	b.round()
	b.checkExplained("afterwards", openOnlyTo(b.Blocked, b.Outside, b.Routed))
}

func TestPacketsAgreeWithExplainUnderRandomFilters(t *testing.T) {
	b, random := newBed(t), rand.New(rand.NewPCG(1, 0))
	b.registerNode()
	targets := []fsm.Target{{ToVM: "bridged"}, {ToVM: "routed"}, {ToAccount: "ann"}, {ToAccount: "bob"}}
	ports := []fsm.PortRange{closedPort()[0], {Protocol: 17, First: 6000, Last: 8000}, {Protocol: 17, First: 1, Last: 1}, {Protocol: 1}}
	var open []*fsm.Block
	for step := range 40 {
		sender := b.All()[random.IntN(len(b.All()))]
		terms := allowOnly(sender, ports[random.IntN(len(ports))])
		if wide := (&fsm.Senders{Prefixes: networksOf(sender, 2)}); random.IntN(4) == 0 {
			terms.From, terms.ExceptFrom = wide, nil
		}
		open = append(open, b.block(targets[random.IntN(len(targets))], terms))
		if len(open) > 6 {
			i := random.IntN(len(open))
			b.fleet.Apply(fsm.LiftBlock{ID: open[i].ID})
			open = slices.Delete(open, i, i+1)
			b.round()
		}
		b.check(fmt.Sprint("step ", step), func(f *testnet.Flow) bool { return b.explain(f).Verdict == fsm.VerdictDrop })
	}
}

func TestAnExemptSenderPassesTheFilterForAllVMsButNoCustomersOwn(t *testing.T) {
	b := newBed(t)
	b.masquerade()
	b.putList("cn", networksOf(b.Outside, 5), nil)
	b.block(fsm.Target{AllVMs: true}, fsm.Terms{From: &fsm.Senders{List: "cn"}})
	b.block(fsm.Target{ToAccount: "bob"}, fsm.Terms{From: &fsm.Senders{List: "cn"}})
	b.fleet.Apply(fsm.GrantExemption{
		Subject: fsm.Target{Prefix: networksOf(b.Outside, 0)[0]}, From: fsm.Cause{On: fsm.Target{List: "cn"}},
	})
	b.round()
	b.checkExplained("its IPv4 address", func(f *testnet.Flow) bool {
		return b.fromOutsideTo(b.Innocent)(f) || f.V6 && b.fromOutsideTo(b.Blocked, b.Routed)(f)
	})
}
