package quota

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/netip"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/feature/internal/stored"
	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/feature/quota/internal/metering"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/feature/quota/internal/statements"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/node/nodereport"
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
}

type testNode struct {
	*metering.Meter // nil while its agent does not run
	dir             string
	nics            map[string][]fsm.NIC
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
		ID: id, DataDir: b.nodes[id].dir, Now: func() time.Time { return b.now }, Ask: b.ask, Log: slog.New(slog.DiscardHandler),
	})
}

func (b *bed) ask(ctx context.Context, node string, q fsm.Query) (fsm.Report, error) {
	m := b.nodes[node].Meter
	if m == nil {
		return fsm.Report{}, errors.New("its agent does not run")
	}
	answers := m.Reader.Answers()
	statements.ServeLines(answers, m.Reader)
	return featuretest.Answer(ctx, answers, q), nil
}

func askAll[Q, A any](b *bed, question fsm.Question[Q, A], q Q) *stored.Answers[A] {
	return stored.Reported(b.node("n1").Reports.Latest(b.t.Context(), nodereport.Always(stored.Query(question, q))), question)
}

// start starts an agent. One that runs is killed.
func (b *bed) start(id string) {
	tables := nft.NewTables(nft.Options{NetNS: b.Host.NS.FD})
	b.t.Cleanup(func() { _ = tables.Close() })
	b.nodes[id].Meter = metering.New(b.node(id))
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

// pass lets time pass, after the nodes have booked what was sent. Then a new leader judges.
func (b *bed) pass(d time.Duration) {
	b.t.Helper()
	for _, step := range []time.Duration{metering.ReadEvery, metering.ReadEvery, d - 2*metering.ReadEvery} {
		b.now = b.now.Add(step)
		for _, n := range b.nodes {
			if n.Meter != nil {
				n.Count(b.t.Context())
			}
		}
	}
	if _, err := (&judge{node: b.node("n1")}).round(b.t.Context()); err != nil {
		b.t.Fatal(err)
	}
	b.reconcile()
}

func (b *bed) change(id string, edit func(*state.Quota)) {
	q, known := state.Load(b.fleet.View(), id)
	if !known {
		q = &state.Quota{}
		q.Identify(b.fleet.View(), id, nil)
	}
	edit(q)
	b.fleet.Apply(q.Put())
	b.reconcile()
}

func (b *bed) private(networks ...string) {
	for _, n := range networks {
		b.fleet.Apply(fsm.Network{Prefix: netip.MustParsePrefix(n)}.Put())
	}
	b.reconcile()
}

// periods returns what the API would, the present period first.
func (b *bed) periods(id string) []quotaPeriod {
	q, _ := state.Load(b.fleet.View(), id)
	answers := askAll(b, ledger.AskRows, ledger.RowsQuestion{VMs: q.VMs, Account: q.Account})
	return sumPeriods(q, b.fleet.View(), q.LastPeriods(b.now, state.KeptPeriods), answers)
}

// blocks returns the kinds of the active blocks.
func (b *bed) blocks() (kinds []fsm.Kind) {
	for block := range b.fleet.View().Blocks("") {
		if block.State == fsm.BlockActive {
			kinds = append(kinds, block.Kind)
		}
	}
	return kinds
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

func agrees(t *testing.T, what string, p quotaPeriod, own bill.Traffic) {
	t.Helper()
	for _, pair := range [][2]uint64{{p.In, own.In}, {p.Out, own.Out}} {
		if max(pair[0], pair[1])-min(pair[0], pair[1]) > pair[1]/1000 {
			t.Errorf("%s: the sums are %d in and %d out, the guest has counted %+v", what, p.In, p.Out, own)
		}
	}
}

func openBlocks(view *fsm.View) map[fsm.Target][]*fsm.Block {
	j := judge{node: feature.Node{View: func() *fsm.View { return view }}}
	_, blocks := j.openBlocks()
	return blocks
}
