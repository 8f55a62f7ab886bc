package metering

import (
	"encoding/json"
	"log/slog"
	"net/netip"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/testnet"
)

// bed is the test setup: the nodes n1 and n2 share one network namespace, but have their own tables. The test sets the clock.
type bed struct {
	*testnet.Net
	t     *testing.T
	fleet *apitest.Fleet
	now   time.Time
	nodes map[string]*testNode

	unconfirmed bool // the fleet has not confirmed now
}

type testNode struct {
	*Meter // nil while its agent does not run
	dir    string
	nics   map[string][]fsm.NIC
}

func newBed(t *testing.T) *bed {
	t.Helper()
	b := &bed{Net: testnet.New(t), t: t, fleet: apitest.New(t, "n2"), nodes: map[string]*testNode{}}
	b.fleet.Form()
	b.fleet.Admit("n2")
	b.now = time.Date(time.Now().Year()+1, time.January, 16, 12, 0, 0, 0, time.UTC)
	for _, id := range []string{"n1", "n2"} {
		b.nodes[id] = &testNode{dir: t.TempDir(), nics: map[string][]fsm.NIC{}}
		b.start(id)
	}
	return b
}

func (b *bed) node(id string) feature.Node {
	return featuretest.Node(b.fleet, feature.Node{
		ID: id, DataDir: b.nodes[id].dir, Now: func() time.Time { return b.now }, Log: slog.New(slog.DiscardHandler),
		Extras: feature.Extras{feature.Clock{ConfirmedNow: func() (time.Time, bool) { return b.now, !b.unconfirmed }}},
	})
}

// start starts an agent. One that runs is killed.
func (b *bed) start(id string) {
	tables := nft.NewTables(nft.Options{NetNS: b.Host.NS.FD})
	b.t.Cleanup(func() { _ = tables.Close() })
	b.nodes[id].Meter = New(b.node(id))
	b.nodes[id].shapers = func() (all map[string]ledger.Shaper, err error) {
		b.Host.NS.Do(func() error { all, err = readShapers(); return err })
		return all, err
	}
	featuretest.Open(b.t, b.nodes[id].Tables, restrict.Options{Kernel: tables.Open("traffic" + id), Dir: b.nodes[id].dir})
	b.reconcile()
}

// run makes a VM the only one with an interface.
func (b *bed) run(vm, node, owner string, nic fsm.NIC) {
	for _, n := range b.nodes {
		for id, nics := range n.nics {
			if nics[0].Tap == nic.Tap {
				delete(n.nics, id)
			}
		}
	}
	b.nodes[node].nics[vm] = []fsm.NIC{nic}
	if _, known := b.fleet.View().VM(vm); !known {
		b.fleet.Apply(fsm.ObserveVM{ID: vm, NICs: []fsm.NIC{nic}, Node: node, Phase: fsm.PhaseRunning, Epoch: 1})
	}
	b.fleet.Apply(fsm.DeclareVM{ID: vm, Owner: owner})
	b.reconcile()
}

func (b *bed) reconcile() {
	b.t.Helper()
	for id, n := range b.nodes {
		if n.Meter == nil {
			continue
		}
		current := featuretest.Current(b.fleet.View(), n.nics)
		current.Local.Node = id
		featuretest.Sync(b.t, n.Tables, current)
	}
}

// pass lets time pass, after the nodes have booked what was sent.
func (b *bed) pass(d time.Duration) {
	b.t.Helper()
	for _, step := range []time.Duration{ReadEvery, ReadEvery, d - 2*ReadEvery} {
		b.now = b.now.Add(step)
		for _, n := range b.nodes {
			if n.Meter != nil {
				n.Count(b.t.Context())
			}
		}
	}
	b.reconcile()
}

// ownCounters returns what a guest has counted on its NIC.
func (b *bed) ownCounters(guest *testnet.Endpoint) bill.Traffic {
	var nics []struct {
		Stats64 struct{ RX, TX struct{ Bytes uint64 } }
	}
	if err := json.Unmarshal([]byte(guest.NS.Run("ip", "-s", "-j", "link", "show", "eth0")), &nics); err != nil {
		b.t.Fatal(err)
	}
	return bill.Traffic{In: nics[0].Stats64.RX.Bytes, Out: nics[0].Stats64.TX.Bytes}
}

// during returns what a guest has counted while a function ran.
func (b *bed) during(guest *testnet.Endpoint, do func()) bill.Traffic {
	before := b.ownCounters(guest)
	do()
	after := b.ownCounters(guest)
	return bill.Traffic{In: after.In - before.In, Out: after.Out - before.Out}
}

// visit sends about 3 MB to a guest, which sends them back.
func (b *bed) visit(visitor *testnet.Endpoint, guest netip.Addr) {
	c := visitor.Connects(b.t, guest, 80)
	for range 10 {
		testnet.Transfers(b.t, "a visit", c)
	}
	_ = c.Close()
}

func bridged() fsm.NIC {
	return fsm.NIC{MAC: fsm.MAC{0x52, 0x54, 0, 0, 0, 2}, Tap: "vnet1", Network: fsm.NetworkBridge}
}
