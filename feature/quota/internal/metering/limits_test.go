package metering

import (
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/testnet"
)

// newPublicBed has one node, for which all addresses of the test network are public.
func newPublicBed(t *testing.T) *bed {
	t.Helper()
	b := newBed(t)
	b.nodes["n2"].Meter = nil
	for _, prefix := range []string{"10.0.0.0/8", "fd00::/8"} {
		b.fleet.Apply(fsm.Network{Prefix: netip.MustParsePrefix(prefix), Shared: true}.Put())
	}
	return b
}

func TestBlocksOfPublicTrafficSpareControlPacketsAndBoundMergedOnes(t *testing.T) {
	b := newPublicBed(t)
	b.run("web", "n1", "alice", bridged())
	web := fsm.Target{VM: "web"}
	icmp := fsm.Terms{Kind: fsm.Ports, Ports: []fsm.PortRange{{Protocol: 1}, {Protocol: 58}}, PublicOnly: true}
	closed := b.fleet.Apply(fsm.AddBlock{Target: web, Terms: icmp}).Block
	b.reconcile()
	b.CheckPings(t, "ICMP closed", b.Blocked)
	b.CheckTooBig(t, "ICMP closed", b.Blocked)
	b.CheckNeighbours(t, "ICMP closed")

	b.fleet.Apply(fsm.LiftBlock{ID: closed.ID})
	b.fleet.Apply(fsm.AddBlock{Target: web, Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Packets: 20}, PublicOnly: true}})
	b.reconcile()
	b.CheckMerged(t, "limited", b.Blocked, b.Outside, 20)
	b.CheckNeighbours(t, "limited")
	b.CheckTooBig(t, "limited", b.Blocked)
	b.Host.NS.ReloadRuleset()
}

// The guests run on n1, but the state and n1's hypervisor know them only on n2, as when they have just arrived unannounced.
func TestABlockOfPublicTrafficPrecedesItsVM(t *testing.T) {
	b := newPublicBed(t)
	b.reconcile()
	apply := func(op fsm.Op) fsm.Result { // the node gets only the events, as in an agent
		res := b.fleet.Apply(op)
		change := featuretest.Current(b.fleet.View(), nil)
		change.Reset, change.Events = false, []*fsm.Event{{VM: res.VM, Block: res.Block}}
		featuretest.Sync(t, b.nodes["n1"].Tables, change)
		return res
	}
	epoch := uint64(0)
	observe := func(id string, nic fsm.NIC) {
		epoch++
		apply(fsm.ObserveVM{ID: id, NICs: []fsm.NIC{nic}, Node: "n2", Phase: fsm.PhaseRunning, Epoch: epoch})
	}
	closedFor := func(what string, guests ...*testnet.Endpoint) {
		t.Helper()
		var flows []*testnet.Flow
		for _, guest := range []*testnet.Endpoint{b.Blocked, b.Routed, b.Innocent} {
			flows = append(flows, b.Flow(guest, b.Outside, false), b.Flow(b.Outside, guest, false))
		}
		for _, f := range flows {
			f.Send(20)
		}
		flows[4].Arrived(t, 20)
		flows[5].Arrived(t, 20)
		for _, f := range flows[:4] {
			if !slices.Contains(guests, f.From) && !slices.Contains(guests, f.To) {
				f.Arrived(t, 20)
			} else if f.Lost() != 20 {
				t.Errorf("%s: %d packets of %v have passed", what, 20-f.Lost(), f)
			}
		}
	}
	port := fsm.Terms{Kind: fsm.Ports, Ports: []fsm.PortRange{{Protocol: 17, First: testnet.Port, Last: testnet.Port}}, PublicOnly: true}
	nic := bridged()
	nic.Tap = "vnet2" // its name on n2 is that of the innocent guest here
	observe("web", nic)
	observe("db", fsm.NIC{MAC: fsm.MAC{0x52, 0x54, 0, 0, 0, 4}, Tap: "vnet7", Network: fsm.NetworkRouted, Addresses: []netip.Addr{b.Routed.V4}})
	closedFor("no block")
	block := apply(fsm.AddBlock{Target: fsm.Target{VM: "web"}, Terms: port}).Block
	closedFor("a block on the VM", b.Blocked)
	apply(fsm.AddBlock{Target: fsm.Target{Account: "bob"}, Terms: port})
	apply(fsm.DeclareVM{ID: "db", Owner: "bob"})
	closedFor("a VM has joined a blocked account", b.Blocked, b.Routed)
	b.Host.NS.ReloadRuleset()
	b.start("n1")
	apply(fsm.DeclareVM{ID: "db", Owner: "carol"})
	closedFor("it has left the account", b.Blocked)
	observe("twin", nic)
	closedFor("another VM has the same MAC address")
	nic.MAC[5] = 99
	observe("twin", nic)
	closedFor("no longer", b.Blocked)
	apply(fsm.LiftBlock{ID: block.ID})
	closedFor("lifted")
}

// The VM's domain is transient, so the state has no NIC of it while it is off.
func TestAPortStaysClosedWhenItsVMStartsWithoutTheAgent(t *testing.T) {
	for _, afterBoot := range []bool{false, true} {
		b := newPublicBed(t)
		n := b.nodes["n1"]
		b.run("web", "n1", "alice", bridged())
		port := fsm.Terms{Kind: fsm.Ports, Ports: []fsm.PortRange{{Protocol: 17, First: testnet.Port, Last: testnet.Port}}, PublicOnly: true}
		b.fleet.Apply(fsm.AddBlock{Target: fsm.Target{VM: "web"}, Terms: port})
		b.fleet.Apply(fsm.ObserveVM{ID: "web", Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 1})
		delete(n.nics, "web")
		b.reconcile()
		offline := func() (*restrict.Enforcer[ruleTerms], restrict.Options) {
			tables := nft.NewTables(nft.Options{NetNS: b.Host.NS.FD})
			t.Cleanup(func() { _ = tables.Close() })
			log := slog.New(slog.DiscardHandler)
			return New(b.node("n1")).Tables, restrict.Options{Kernel: tables.Open("trafficn1"), Dir: n.dir, Links: links.New(log), Now: time.Now}
		}
		starts := func(vm, tap string) {
			t.Helper()
			r, o := offline()
			if err := r.Start(t.Context(), o, vm, []fsm.NIC{{MAC: fsm.MAC{2, 9}, Tap: tap}}); err != nil {
				t.Fatal(err)
			}
		}
		boots := func() {
			t.Helper()
			r, o := offline()
			if _, err := r.Boot(t.Context(), o.Kernel, o.Dir); err != nil {
				t.Fatal(err)
			}
		}
		expect := func(what string, closed bool) {
			t.Helper()
			f, other := b.Flow(b.Blocked, b.Outside, false), b.Flow(b.Innocent, b.Outside, false)
			f.Send(20)
			other.Send(20)
			other.Arrived(t, 20)
			if !closed {
				f.Arrived(t, 20)
			} else if f.Lost() != 20 {
				t.Errorf("after a boot: %v; %s: %d packets have passed", afterBoot, what, 20-f.Lost())
			}
		}
		if afterBoot {
			boots()
		}
		expect("the VM is off", false)
		starts("web", "vnet1")
		starts("shop", "vnet2")
		expect("it has started", true)

		r, o := offline()
		featuretest.Open(t, r, o)
		featuretest.Sync(t, r, restrict.Change{View: fsm.NewStore().View(), Reset: true})
		expect("the agent runs, but knows nothing yet", true)

		starts("payer", "vnet1")
		expect("another VM has its tap", false)
		starts("web", "vnet1")
		boots()
		expect("the node has booted", false)
	}
}
