package quota

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/feature/quota/internal/metering"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/testnet"
)

const day = 24 * time.Hour

func bridged() fsm.NIC {
	return fsm.NIC{MAC: fsm.MAC{0x52, 0x54, 0, 0, 0, 2}, Tap: "vnet1", Network: fsm.NetworkBridge}
}

func routed() fsm.NIC { return fsm.NIC{MAC: fsm.MAC{2, 3}, Tap: "rt0", Network: fsm.NetworkRouted} }

// TestAMonthInFastTime has 3 MB in each direction on each day, from the 16th on. The quota's periods begin on the 15th.
func TestAMonthInFastTime(t *testing.T) {
	b := newBed(t)
	guest, id := b.Blocked, "vm:web"
	guest.Echoes(t, 80)
	b.private("10.7.0.0/24", "fd07::/64")
	b.run("web", "n1", "ann", bridged())
	b.change(id, func(q *state.Quota) {
		q.QuotaTerms = state.QuotaTerms{Bytes: 60e6, Counts: state.CountOut, Day: 15, Zone: "Asia/Kolkata", Then: state.ThenLimit, Rate: 10e9}
	})
	var own bill.Traffic
	for n := range 30 {
		switch n {
		case 2: // a stranger's packets, and a backup
			flood := b.Flow(b.Outside, guest, false)
			for range 50 {
				flood.Send(100)
				flood.Arrived(t, flood.Sent)
			}
			b.visit(b.Innocent, guest.V4)
			b.visit(b.Innocent, guest.V6)
		case 4: // an incident by itself waives nothing
			attack := incident.Incident{VM: "web", Kind: "flood_in", Began: b.now}
			b.fleet.Apply(fsmtest.PutObject(incident.Object, "attack", attack, 0))
			own = own.Plus(b.during(guest, func() { b.visit(b.Outside, guest.V4) }))
		case 6:
			b.nodes["n1"].Meter = nil
		case 8:
			b.start("n1")
		case 10:
			b.run("web", "n2", "ann", bridged())
		case 12: // a reinstallation, which is recognized a day later
			b.run("web2", "n2", "", bridged())
		case 13:
			old, _ := b.fleet.View().Object(fsm.ObjectQuota, id)
			id = "vm:web2"
			b.fleet.Apply(fsm.PutObject{Kind: fsm.ObjectQuota, ID: id, Data: old.Data})
			b.fleet.Apply(fsm.PutObject{Kind: shared.SuccessionName, ID: "web", Data: `{"state":"followed","vm":"web2"}`})
			b.fleet.Apply(fsm.ObserveVM{ID: "web", Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 2})
			b.run("web2", "n2", "ann", bridged())
		case 15: // killed before it has saved what it has booked
			own = own.Plus(b.during(guest, func() { b.visit(b.Outside, guest.V4) }))
			b.now = b.now.Add(metering.ReadEvery)
			b.nodes["n2"].Count(t.Context())
			b.start("n2")
		case 21:
			b.nodes["n1"].Meter = nil // its share of the sum is missing, which must not lift the limit
		case 23:
			b.change(id, func(q *state.Quota) { q.Additions = []state.Addition{{At: b.now, Bytes: 30e6, Owner: "ann"}} })
		case 24:
			b.start("n1")
		}
		to := guest.V4
		if n%2 == 1 {
			to = guest.V6
		}
		own = own.Plus(b.during(guest, func() { b.visit(b.Outside, to) }))
		b.pass(day)
		// The 20th visit, with the two on days 4 and 15, uses up the quota, and the 30th one what was bought. Then the period is over.
		if limited := n >= 17 && n < 23 || n >= 27 && n < 29; limited != slices.Equal(b.blocks(), []fsm.Kind{fsm.Limit}) {
			t.Fatalf("after day %d the blocks are %q; used: %d", n, b.blocks(), b.periods(id)[0].Used)
		}
	}
	periods := b.periods(id)
	agrees(t, "the month", periods[1], own)
	if got := periods[1]; got.Used != got.Out || got.Allowed != 90e6 || len(got.Days) < 28 || periods[0].Used != 0 ||
		periods[0].Allowed != 60e6 {
		t.Errorf("the month is %+v\nand the next one %+v", got, periods[0])
	}
	if got := periods[1].Incomplete; len(got) != 1 || !strings.Contains(got[0], "counting began") {
		t.Errorf("it is incomplete because %q", got)
	}
	var told []string
	for _, i := range fsmtest.Objects[incident.Incident](b.fleet.View(), incident.Object) {
		if incident.IsQuota(i.Kind) && i.Ended != nil {
			told = append(told, strings.TrimPrefix(i.Kind, "quota_"))
		}
	}
	if want := []string{"near", "used", "near", "used"}; !slices.Equal(told, want) {
		t.Errorf("the incidents that have ended are %q, want %q", told, want)
	}
}

func TestAnAccountSharesItsQuotaAndASaleEndsThat(t *testing.T) {
	b := newBed(t)
	id := state.AccountID("ann")
	b.Blocked.Echoes(t, 80)
	b.Routed.Echoes(t, 80)
	b.change(id, func(q *state.Quota) {
		q.Account, q.QuotaTerms = "ann", state.QuotaTerms{Bytes: 10e6, Counts: state.CountBoth, Then: state.ThenBlock}
	})
	b.run("web", "n1", "ann", bridged())
	b.run("mail", "n2", "ann", routed())
	own := b.during(b.Blocked, func() { b.visit(b.Outside, b.Blocked.V4) })
	b.run("web", "n1", "bob", bridged())
	b.visit(b.Outside, b.Blocked.V4)
	if b.pass(time.Minute); len(b.blocks()) > 0 {
		t.Fatal("the traffic of the buyer counts for the seller")
	}
	own = own.Plus(b.during(b.Routed, func() { b.visit(b.Outside, b.Routed.V6) }))
	if b.pass(time.Minute); !slices.Equal(b.blocks(), []fsm.Kind{fsm.Drop}) {
		t.Fatalf("the blocks are %q", b.blocks())
	}
	agrees(t, "both VMs", b.periods(id)[0], own)
	begin := time.Date(b.now.Year(), b.now.Month(), 1, 0, 0, 0, 0, time.UTC)
	month := sumMonth(b.fleet.View(), begin, b.now, askAll(b, ledger.AskMonth, begin)).Items
	month = slices.DeleteFunc(month, func(m trafficOfVM) bool { return m.Out == 0 })
	if len(month) != 3 || month[2].Account != "bob" || month[0].Out+month[1].Out != b.periods(id)[0].Out {
		t.Errorf("the bills of the month are %+v", month)
	}

	b.fleet.Apply(fsm.Unblock{ID: "b1", Only: []fsm.Target{{VM: "mail"}}})
	b.change(id, func(q *state.Quota) { q.Then, q.Rate = state.ThenLimit, 1e9 })
	b.pass(time.Minute)
	if next, _ := b.fleet.View().Block("b2"); next == nil || !next.Excepts(fsm.Target{VM: "mail"}) {
		t.Fatalf("the block for the new terms lacks the exception: %+v", next)
	}
	b.fleet.Apply(fsm.LiftBlock{ID: "b2"})
	if b.pass(time.Minute); len(b.blocks()) > 0 {
		t.Error("the block is back after an admin has lifted it")
	}
	b.change(id, func(q *state.Quota) { q.Resets = []time.Time{b.now} })
	own = b.during(b.Routed, func() { b.visit(b.Outside, b.Routed.V4) })
	b.pass(time.Minute)
	agrees(t, "after a reset", b.periods(id)[0], own)
}

func TestOnlyPublicTrafficIsSlowed(t *testing.T) {
	const rate, sent = 20, 200
	b := newBed(t)
	b.private("10.7.0.0/24", "fd07::/64")
	b.fleet.Apply(fsm.Network{Prefix: netip.PrefixFrom(b.Host.V4, 32), Shared: true}.Put())
	b.run("web", "n1", "ann", bridged())
	b.fleet.Apply(fsm.AddBlock{Target: fsm.Target{Account: "ann"},
		Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Packets: rate}, PublicOnly: true}})
	b.reconcile()
	for _, v6 := range []bool{false, true} {
		began := time.Now()
		public := []*testnet.Flow{b.Flow(b.Blocked, b.Outside, v6), b.Flow(b.Outside, b.Blocked, v6), b.Flow(b.Blocked, b.Host, false)}
		free := []*testnet.Flow{b.Flow(b.Blocked, b.Innocent, v6), b.Flow(b.Innocent, b.Blocked, v6), b.Flow(b.Innocent, b.Outside, v6)}
		for _, f := range slices.Concat(public, free) {
			f.Send(sent)
		}
		for _, f := range free {
			f.Arrived(t, sent)
		}
		for _, f := range public {
			if got, most := f.Sent-f.Lost(), rate*(2+time.Since(began).Seconds()); float64(got) > most {
				t.Errorf("%d packets of %v have arrived, want at most %.0f", got, f, most)
			}
		}
	}
}

func TestAPortIsClosedOnlyForPublicTraffic(t *testing.T) {
	const sent = 20
	b := newBed(t)
	b.Blocked.Echoes(t, 80)
	b.nodes["n2"].Meter = nil // it shares the kernel of n1, and would drop the packets first
	b.private("10.7.0.0/24", "fd07::/64")
	b.run("web", "n1", "ann", bridged())
	ports := []fsm.PortRange{{Protocol: 17, First: testnet.Port, Last: testnet.Port}}
	b.fleet.Apply(fsm.AddBlock{Target: fsm.Target{VM: "web"}, Terms: fsm.Terms{Kind: fsm.Ports, Ports: ports, PublicOnly: true}})
	b.reconcile()
	var closed []*testnet.Flow
	for _, f := range b.EveryPath() {
		f.Send(sent)
		ends := []*testnet.Endpoint{f.From, f.To}
		if slices.Contains(ends, b.Blocked) && (slices.Contains(ends, b.Outside) || slices.Contains(ends, b.Routed)) {
			closed = append(closed, f)
		} else {
			f.Arrived(t, sent)
		}
	}
	b.visit(b.Outside, b.Blocked.V4) // other ports stay open
	for _, f := range closed {
		if f.Lost() != sent {
			t.Errorf("%d packets of %v have arrived", sent-f.Lost(), f)
		}
	}
	if got, err := b.nodes["n1"].Discarded(t.Context(), "web"); len(got) != 1 || got[0].Packets != uint64(sent*len(closed)) {
		t.Errorf("the detectors learn of these drops: %+v, %v", got, err)
	}
	b.Host.NS.ReloadRuleset()
}

func TestWhatIsLostIsSaid(t *testing.T) {
	b := newBed(t)
	b.Blocked.Echoes(t, 80)
	b.change("vm:web", func(q *state.Quota) {
		q.QuotaTerms = state.QuotaTerms{Bytes: 1e12, Counts: state.CountBoth, Then: state.ThenBill}
	})
	b.run("web", "n1", "ann", bridged())
	visit := func() bill.Traffic { return b.during(b.Blocked, func() { b.visit(b.Outside, b.Blocked.V4) }) }
	own := visit()
	b.pass(time.Minute)
	b.Host.NS.Run("nft", "flush", "ruleset") // a restart of the node
	b.start("n1")
	own = own.Plus(visit()).Plus(visit())
	b.pass(day)
	got := b.periods("vm:web")[0]
	if agrees(t, "after a restart", got, own); len(got.Incomplete) != 1 || !strings.Contains(got.Incomplete[0], "counters were lost") {
		t.Errorf("it is incomplete because %q", got.Incomplete)
	}

	b.pass(time.Minute)
	pages, _ := filepath.Glob(filepath.Join(b.nodes["n1"].dir, "*", "*.json"))
	if err := os.WriteFile(pages[0], []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	b.start("n1")
	if got := b.periods("vm:web")[0].Incomplete; !strings.Contains(strings.Join(got, " "), "is damaged") {
		t.Errorf("with a damaged file it is incomplete because %q", got)
	}
}

// An admin's saved firewall has our tables with the counters of that time.
func TestCountersOfASavedRulesetAreNotBilledAgain(t *testing.T) {
	b := newBed(t)
	b.Blocked.Echoes(t, 80)
	b.change("vm:web", func(q *state.Quota) {
		q.QuotaTerms = state.QuotaTerms{Bytes: 1e12, Counts: state.CountBoth, Then: state.ThenBill}
	})
	b.run("web", "n1", "ann", bridged())
	visit := func() bill.Traffic { return b.during(b.Blocked, func() { b.visit(b.Outside, b.Blocked.V4) }) }
	own := visit()
	saved := "flush ruleset\n" + b.Host.NS.Run("nft", "list", "ruleset")
	for _, agentRuns := range []bool{false, true, true} {
		own = own.Plus(visit())
		b.pass(time.Minute)
		b.Host.NS.RunInput(saved, "nft", "-f", "-")
		if !agentRuns {
			b.start("n1")
		}
		b.pass(time.Minute)
		agrees(t, "after the firewall was loaded", b.periods("vm:web")[0], own)
	}
}

func TestATimeWithoutCountersStaysIncomplete(t *testing.T) {
	b := newBed(t)
	b.change("vm:web", func(q *state.Quota) {
		q.QuotaTerms = state.QuotaTerms{Bytes: 1e12, Counts: state.CountBoth, Then: state.ThenBill}
	})
	for _, network := range []string{fsm.NetworkBridge, fsm.NetworkUserspace, fsm.NetworkBridge} {
		b.run("web", "n1", "ann", fsm.NIC{MAC: fsm.MAC{2, 1}, Tap: "vnet1", Network: network})
	}
	b.pass(time.Minute)
	if got := b.periods("vm:web")[0].Incomplete; len(got) != 1 || !strings.Contains(got[0], "was not counted") {
		t.Errorf("it is incomplete because %q", got)
	}
}
