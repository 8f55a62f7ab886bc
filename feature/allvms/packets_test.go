package allvms

import (
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/testnet"
)

// bed is a node whose kernel follows a state that the test writes. Its uplink is a veth, as the interfaces of its VMs are.
type bed struct {
	*testnet.Net
	*restrict.Enforcer[terms]
	options restrict.Options
	t       *testing.T
	fleet   *apitest.Fleet
	now     time.Time
	nics    map[string][]fsm.NIC
}

func newBed(t *testing.T) *bed {
	t.Helper()
	b := &bed{t: t, Net: testnet.New(t), fleet: apitest.New(t), now: time.Now(), nics: map[string][]fsm.NIC{}}
	tables := nft.NewTables(nft.Options{NetNS: b.Host.NS.FD})
	t.Cleanup(func() { _ = tables.Close() })
	b.options = restrict.Options{
		Kernel: tables.Open("allvms"), Dir: t.TempDir(), Links: links.New(slog.New(slog.DiscardHandler)), Now: func() time.Time { return b.now },
	}
	b.restart()
	b.run("bridged", fsm.NIC{MAC: fsm.MAC{2, 1}, Tap: "vnet1", Network: fsm.NetworkBridge})
	b.run("routed", fsm.NIC{MAC: fsm.MAC{2, 3}, Tap: "rt0", Network: fsm.NetworkRouted})
	b.sees("up0", "vnet1", "rt0")
	return b
}

func (b *bed) restart() {
	b.Enforcer = newRestriction()
	featuretest.Open(b.t, b.Enforcer, b.options)
}

func (b *bed) run(id string, nic fsm.NIC) {
	b.nics[id] = []fsm.NIC{nic}
	b.fleet.Apply(fsm.ObserveVM{ID: id, NICs: b.nics[id], Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1})
}

// sees says which interfaces the agent knows.
func (b *bed) sees(names ...string) {
	var all []links.Link
	for i, name := range names {
		all = append(all, links.Link{Index: i + 1, Name: name, Kind: "veth", MAC: fsm.MAC{2}})
	}
	b.options.Links.Set(all...)
}

func (b *bed) reconcile() {
	b.t.Helper()
	featuretest.Sync(b.t, b.Enforcer, featuretest.Current(b.fleet.View(), b.nics))
}

func (b *bed) except(e fsm.Exception) {
	b.t.Helper()
	e.ID = fmt.Sprint("e", b.fleet.View().Index())
	b.fleet.Apply(fsmtest.PutObject(fsm.ObjectException, e.ID, e, 0))
	b.reconcile()
}

// check sends packets on every path. None may arrive on the paths that are closed, and all on the others.
func (b *bed) check(what string, closed func(*testnet.Flow) bool) {
	b.t.Helper()
	flows := b.EveryPath()
	for _, f := range flows {
		f.Send(20)
	}
	for _, f := range flows {
		if !closed(f) {
			f.Arrived(b.t, f.Sent)
		}
	}
	for _, f := range flows {
		if closed(f) && f.Lost() != f.Sent {
			b.t.Errorf("%s: %d packets of %v have arrived", what, f.Sent-f.Lost(), f)
		}
	}
}

func from(senders ...*testnet.Endpoint) func(*testnet.Flow) bool {
	return func(f *testnet.Flow) bool { return slices.Contains(senders, f.From) }
}

func closePort(d fsm.Direction) fsm.AddBlock {
	return fsm.AddBlock{
		Target: fsm.Target{AllVMs: true}, Terms: fsm.Terms{Kind: fsm.Ports, Direction: d,
			Ports: []fsm.PortRange{{Protocol: 17, First: testnet.Port,
				Last: testnet.Port}}},
	}
}

func TestAPortIsClosedForAllVMsAndNotForTheNode(t *testing.T) {
	b := newBed(t)
	block := b.fleet.Apply(closePort(fsm.Out)).Block
	b.reconcile()
	b.check("a VM that the agent has not seen yet", from(b.Blocked, b.Innocent, b.Routed))
	var receipt fsm.BlockReport
	if b.Receipt(t.Context(), block, &receipt); receipt.Packets != 3*4*2*20 {
		t.Errorf("%d dropped packets are counted", receipt.Packets)
	}

	b.sees("up0", "vnet1", "rt0", "vnet2")
	b.reconcile()
	b.check("its hypervisor is slow", from(b.Blocked, b.Innocent, b.Routed))
	b.now = b.now.Add(restrict.ClaimTime)
	b.reconcile()
	b.check("it is a container of the node", from(b.Blocked, b.Routed))
	b.run("late", fsm.NIC{MAC: fsm.MAC{2, 2}, Tap: "vnet2", Network: fsm.NetworkBridge})

	b.fleet.Apply(fsm.DeclareVM{ID: "bridged", Owner: "ann"})
	b.except(fsm.Exception{Block: block.ID, VM: "bridged", Owner: "ann"})
	b.except(fsm.Exception{Block: "b99", VM: "late"})
	b.check("an exception", from(b.Innocent, b.Routed))
	b.fleet.Apply(fsm.DeclareVM{ID: "bridged", Owner: "bob"})
	b.fleet.Apply(fsm.DeclareVM{ID: "routed", Owner: "carol"})
	b.except(fsm.Exception{Block: block.ID, Account: "carol"})
	b.check("a sale, and an account", from(b.Blocked, b.Innocent))

	b.except(fsm.Exception{Block: block.ID, Remote: b.Outside.V6.String() + "/128"})
	b.check("a relay", func(f *testnet.Flow) bool { return from(b.Blocked, b.Innocent)(f) && (f.To != b.Outside || !f.V6) })

	b.fleet.Apply(fsm.LiftBlock{ID: block.ID})
	b.fleet.Apply(closePort(fsm.In))
	b.reconcile()
	b.check("the other direction", func(f *testnet.Flow) bool { return f.To != b.Host && f.To != b.Outside })
}

func TestAnExemptionOpensItsPortsInAnyBlock(t *testing.T) {
	b := newBed(t)
	wider := closePort(fsm.Out)
	wider.Ports[0].Last++
	b.fleet.Apply(wider)
	open := func(subject fsm.Target, port uint16) {
		ports := []fsm.PortRange{{Protocol: 17, First: port, Last: port}}
		b.fleet.Apply(fsm.GrantExemption{Subject: subject, From: fsm.Cause{On: wider.Target, Ports: ports, Direction: fsm.Out}})
	}
	open(fsm.Target{VM: "bridged"}, testnet.Port)
	open(fsm.Target{VM: "routed"}, testnet.Port+1)
	open(fsm.Target{Prefix: netip.PrefixFrom(b.Outside.V6, 128)}, testnet.Port)
	closed := func(f *testnet.Flow) bool { return from(b.Innocent, b.Routed)(f) && (f.To != b.Outside || !f.V6) }
	b.reconcile()
	b.check("a block with more ports", closed)
	b.fleet.Apply(closePort(fsm.Out))
	b.reconcile()
	b.check("a second block", closed)
}

func TestAVMThatStartedWithoutTheAgentStaysClosed(t *testing.T) {
	b := newBed(t)
	b.fleet.Apply(closePort(fsm.Out))
	b.reconcile()
	b.sees("up0", "vnet1", "rt0", "vnet2")
	b.restart()
	for range 2 {
		featuretest.Sync(t, b.Enforcer, restrict.Change{View: b.fleet.View(), CaughtUp: true})
		b.check("while the hypervisor hangs", from(b.Blocked, b.Innocent, b.Routed))
		b.now = b.now.Add(restrict.ClaimTime)
	}
}

func TestAKeptBlockSparesProtectedVMs(t *testing.T) {
	b := newBed(t)
	b.fleet.Apply(fsm.PutProtected{VM: "bridged"})
	backup := b.fleet.View()
	b.fleet.Apply(fsm.DeleteProtected{VM: "bridged"})
	b.fleet.Apply(closePort(fsm.Out))
	b.reconcile()
	featuretest.Sync(t, b.Enforcer, featuretest.Current(backup, b.nics))
	b.check("in a fleet that was set back", from(b.Innocent, b.Routed))
}

func TestASharedInterfaceIsClosedWithoutAddresses(t *testing.T) {
	b := newBed(t)
	b.run("twin", fsm.NIC{MAC: fsm.MAC{2, 4}, Tap: "rt0"})
	b.fleet.Apply(closePort(fsm.Out))
	b.reconcile()
	b.check("two VMs on rt0", from(b.Blocked, b.Innocent, b.Routed))
}

func TestContainersOnOneInterfaceHaveTheirOwnExceptions(t *testing.T) {
	b := newBed(t)
	b.run("routed", fsm.NIC{MAC: fsm.MAC{2, 3}, Tap: "rt0", Addresses: []netip.Addr{b.Routed.V4}})
	b.run("twin", fsm.NIC{MAC: fsm.MAC{2, 4}, Tap: "rt0", Addresses: []netip.Addr{b.Routed.V6}})
	block := b.fleet.Apply(closePort(fsm.Out)).Block
	b.except(fsm.Exception{Block: block.ID, VM: "twin"})
	b.check("one of two", func(f *testnet.Flow) bool { return from(b.Blocked, b.Innocent)(f) || f.From == b.Routed && !f.V6 })
}

func TestEachVMHasTheRateForItself(t *testing.T) {
	const rate, sent = 20, 200
	b := newBed(t)
	b.fleet.Apply(fsm.AddBlock{Target: fsm.Target{AllVMs: true},
		Terms: fsm.Terms{Kind: fsm.Limit, Direction: fsm.Out, Rate: fsm.Rate{Packets: rate}}})
	b.reconcile()
	for _, vm := range []*testnet.Endpoint{b.Blocked, b.Routed} {
		f, node, began := b.Flow(vm, b.Outside, false), b.Flow(b.Host, b.Outside, false), time.Now()
		f.Send(sent)
		node.Send(sent)
		node.Arrived(t, sent)
		if got, most := f.Arrived(t, rate/2), rate*(2+time.Since(began).Seconds()); float64(got) > most {
			t.Errorf("%d packets of %v have arrived, want at most %.0f", got, f, most)
		}
	}
}

func TestRulesDoNotGrowWithVMs(t *testing.T) {
	rules := func(vms int) (n int) {
		m, guests := measure{Block: "b1", Terms: terms{Direction: fsm.Out, Ports: closePort(fsm.Out).Ports}}, map[string]restrict.Guest{}
		for i := range vms {
			name := fmt.Sprintf("vnet%06d", i)
			guests[name], m.Exempt = restrict.Guest{Matches: []restrict.NICMatch{{Key: restrict.ByInterface, Element: name}}}, append(m.Exempt, name)
		}
		for _, c := range render(&plan{Measures: []measure{m}, Guests: guests}).Tables[0].Chains {
			if n += len(c.Rules); c.Hook != "" && len(c.Rules) != 1 {
				t.Errorf("a free packet meets the rules %q", c.Rules)
			}
		}
		return n
	}
	if few, many := rules(10), rules(100_000); few != many {
		t.Errorf("%d rules for ten VMs, and %d for 100,000", few, many)
	}
}

func TestABlockOnAllVMsCanSparePrivateTraffic(t *testing.T) {
	b := newBed(t)
	network := func(shared bool, prefixes ...string) {
		for _, p := range prefixes {
			b.fleet.Apply(fsm.Network{Prefix: netip.MustParsePrefix(p), Shared: shared}.Put())
		}
		b.reconcile()
	}
	network(false, "10.0.0.0/8", "fc00::/7")
	limit := b.fleet.Apply(fsm.AddBlock{Target: fsm.Target{AllVMs: true},
		Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Packets: 1}, PublicOnly: true}}).Block
	b.reconcile()
	b.check("a limit, and all networks are private", from())
	network(true, "10.9.0.0/24", "fd09::/64")
	public := b.Flow(b.Blocked, b.Outside, false)
	public.Send(200)
	if got := public.Arrived(t, 1); got > 100 {
		t.Errorf("%d of 200 public packets have passed the limit", got)
	}
	b.fleet.Apply(fsm.LiftBlock{ID: limit.ID})

	op := closePort(fsm.Both)
	op.PublicOnly = true
	b.fleet.Apply(op)
	b.reconcile()
	b.Host.NS.ReloadRuleset()
	publicOfVM := func(f *testnet.Flow) bool {
		return f.From == b.Outside && f.To != b.Host || f.To == b.Outside && f.From != b.Host
	}
	b.check("a closed port", publicOfVM)
	b.fleet.Apply(closePort(fsm.Out))
	b.reconcile()
	b.check("beside a block of all traffic", func(f *testnet.Flow) bool { return publicOfVM(f) || from(b.Blocked, b.Innocent, b.Routed)(f) })
}
