package quota

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/feature/quota/internal/statements"
	"github.com/palisade/palisade/fsm"
)

func summary(l *bill.Figures) string {
	return fmt.Sprintf("%s/%s %s..%s %d of %d+%d",
		l.Account, l.VM, l.Start.Format("01-02"), l.End.Format("01-02"), l.Used, l.Allowance, l.Added)
}

func (h *hoster) wantInvoice(month string, want ...string) {
	h.t.Helper()
	h.idle()
	var got []string
	for _, l := range h.invoice(month) {
		got = append(got, summary(&l.Figures))
	}
	if !slices.Equal(got, want) {
		h.t.Fatalf("the invoice of %q has\n%q, want\n%q", month, got, want)
	}
}

func (h *hoster) wantStatements(want ...string) {
	h.t.Helper()
	h.closePeriods()
	var got []string
	for _, s := range h.statements() {
		got = append(got, fmt.Sprintf("%d: %s, bill %d", s.Number, summary(&s.Figures), s.ExcessChange))
	}
	if !slices.Equal(got, want) {
		h.t.Fatalf("the statements are\n%q, want\n%q", got, want)
	}
}

// overQuota creates a VM that has sent 30 bytes of its 20.
func (h *hoster) overQuota(vm, owner string) {
	h.create(vm, owner)
	h.setQuota("vm:"+vm, state.QuotaTerms{Bytes: 20})
	h.send(vm, 30)
}

const marchOfWeb = "ann/web 03-01..04-01 30 of 20+0"

func TestMarchDoesNotChangeInApril(t *testing.T) {
	for _, stage := range []string{"ended", "closed", "upgraded"} {
		withHoster(t, func(h *hoster) {
			if stage == "upgraded" {
				h.stopJournals()
			}
			for i, owner := range []string{"", "c1", "c2", "c3", "c4", "c5", "c6"} {
				h.overQuota(fmt.Sprint("vm", i), owner)
			}
			h.buy("vm:vm4", 15)
			if stage == "upgraded" {
				h.markQuotasAsOld()
			}
			h.goTo("2027-04-03")
			if stage == "closed" {
				h.closePeriods()
			}
			before := h.invoice("2027-03")
			if len(before) != 7 || before[4].Added != 15 || before[6].Excess != 10 || (before[0].Statement > 0) != (stage == "closed") {
				h.t.Fatalf("%s: March has %s", stage, state.Encoded(before))
			}
			after := func(what string, do func()) {
				do()
				h.idle()
				if got := state.Encoded(h.invoice("2027-03")); !bytes.Equal(got, state.Encoded(before)) {
					h.t.Fatalf("%s, after %s, March has\n%s, and had\n%s", stage, what, got, state.Encoded(before))
				}
			}
			if stage == "upgraded" {
				h.wantStatements()
				if state.KindJournal.Count(h.View())+state.KindProgress.Count(h.View()) > 0 {
					h.t.Fatal("the quotas have a history already")
				}
				after("the adoption", func() { h.elect(h.leader) })
			}
			after("other terms", func() { h.setQuota("vm:vm5", state.QuotaTerms{Bytes: 50, Day: 31, Zone: "Europe/Berlin"}) })
			after("a first owner", func() { h.sell("vm0", "new") })
			after("a sale", func() { h.sell("vm1", "buyer") })
			after("quota rm", func() { h.removeQuota("vm:vm2") })
			after("a reinstallation", func() { h.destroy("vm3"); h.create("heir", ""); h.replace("vm3", "heir") })
			after("the sale of the reinstalled VM", func() { h.sell("heir", "buyer") })
			after("vm rm", func() { h.destroy("vm6"); h.forget("vm6") })
			after("a quota for an account", func() { h.setQuota("account:c5", state.QuotaTerms{Bytes: 5, Day: 20}) })
			after("more purchases", func() {
				for range state.MaxAdditions {
					h.buy("vm:vm4", 1)
				}
			})
			h.wantInvoice("2027-04&account=c4", "c4/vm4 04-01..05-01 0 of 20+60")
		})
	}
}

func TestASellerKeepsTheirOwnPlan(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.overQuota("web", "ann")
		h.sell("web", "bob")
		h.setQuota("vm:web", state.QuotaTerms{Bytes: 900, Day: 10})
		h.send("web", 7)
		h.wantInvoice("2027-03", marchOfWeb, "bob/web 03-10..04-10 7 of 900+0")
		h.Apply(fsm.ObserveVM{ID: "web", Name: "bobs-shop", Node: "n2", Phase: fsm.PhaseRunning, Epoch: 1})
		h.idle()
		if lines := h.invoice("2027-03"); lines[0].Name != "web" || lines[1].Name != "bobs-shop" {
			h.t.Errorf("only the buyer's line may have the new name: the seller's has %q, and the buyer's %q", lines[0].Name, lines[1].Name)
		}
	})
}

func TestASellerDoesNotPayForTheBuyerWhileTheAgentIsStopped(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.overQuota("web", "ann")
		stopped := &ledger.Reading{Row: state.RowOf(h.View(), "web", h.now()), At: h.now()}
		h.goTo("2027-03-26")
		h.sell("web", "bob")
		h.goTo("2027-03-28")
		h.write(h.nodes[1], func(l *ledger.Ledger, now time.Time) {
			l.Open.Readings["web"] = stopped
			l.Take(map[string]map[ledger.Class]uint64{"web": {ledger.Sent: 500}}, h.View(), now)
		})
		h.wantInvoice("2027-03", marchOfWeb, "bob/web 03-01..04-01 0 of 20+0")
		if got := h.invoice("2027-03"); got[0].WaivedOut != 500 || len(got[0].Gaps) != 1 || len(got[1].Gaps) != 1 {
			h.t.Errorf("the invoice has %s", state.Encoded(got))
		}
	})
}

func TestAPeriodThatBeganWhileTheAgentWasStoppedHasAGap(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.overQuota("web", "ann")
		stopped := &ledger.Reading{Row: state.RowOf(h.View(), "web", h.now()), At: h.now()}
		h.goTo("2027-04-02")
		h.write(h.nodes[1], func(l *ledger.Ledger, now time.Time) {
			l.Open.Readings["web"] = stopped
			l.Take(map[string]map[ledger.Class]uint64{"web": {ledger.Sent: 5}}, h.View(), now)
		})
		h.wantInvoice("2027-03", "ann/web 03-01..04-01 35 of 20+0")
		if april := h.invoice("2027-04")[0]; len(april.Gaps) != 1 || !april.Gaps[0].Start.Equal(april.Start) {
			h.t.Errorf("April has %s", state.Encoded(april))
		}
	})
}

func TestANewBillingDayCountsNothingTwice(t *testing.T) {
	for _, removeFirst := range []bool{false, true} {
		withHoster(t, func(h *hoster) {
			h.overQuota("web", "ann")
			h.goTo("2027-04-03")
			if removeFirst {
				h.removeQuota("vm:web")
			}
			h.setQuota("vm:web", state.QuotaTerms{Bytes: 20, Day: 20, Then: state.ThenBlock})
			for _, want := range []int{0, 1} {
				h.send("web", 15)
				h.enforce()
				if got := len(openBlocks(h.View())); got != want {
					h.t.Fatalf("there are %d blocks, want %d", got, want)
				}
			}
			h.wantInvoice("2027-03", marchOfWeb)
		})
	}
}

// No leader sees the purchase before the VM is gone.
func TestADeletedVMKeepsItsExcessAndHistory(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.overQuota("web", "ann")
		h.resign()
		h.buy("vm:web", 4)
		h.idle()
		h.destroy("web")
		h.forget("web")
		h.goTo("2027-03-27")
		h.elect(h.nodes[2])
		h.wantStatements("1: ann/web 03-01..03-25 30 of 20+4, bill 6")
		got := getAll[state.JournalEntry](h, path+"/vm:web/changes")
		if len(got) != 3 || got[1].Purchase.Bytes != 4 || got[2].Event != state.EventRemoved {
			h.t.Errorf("its history is %s", state.Encoded(got))
		}
		if !usage.Wanted(h.View()) {
			h.t.Error("counting has stopped with the last quota")
		}
		h.create("db", "bob")
		h.send("db", 1)
		h.call(http.MethodPut, countingPath, usage.Counting{})
		h.idle()
		if got := h.invoice("2027-03&account=bob"); usage.Wanted(h.View()) || len(got) != 1 || len(got[0].Gaps) != 1 {
			h.t.Errorf("after counting was switched off, the invoice has %s", state.Encoded(got))
		}
	})
}

func TestAReinstalledVMContinuesItsLine(t *testing.T) {
	for _, ownQuota := range []bool{false, true} {
		withHoster(t, func(h *hoster) {
			terms := state.QuotaTerms{Bytes: 20, Day: 15}
			h.create("web", "ann")
			h.setQuota("vm:web", terms)
			h.buy("vm:web", 4)
			h.send("web", 30)
			h.goTo("2027-04-03")
			h.destroy("web")
			h.create("heir", "")
			h.send("heir", 2)
			if ownQuota {
				h.setQuota("vm:heir", terms)
			}
			h.replace("web", "heir")
			h.forget("web")
			h.goTo("2027-04-16")
			h.wantStatements("1: ann/heir 03-15..04-15 32 of 20+4, bill 8")
		})
	}
}

func TestAGapMarksEachPeriodAndOwner(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.overQuota("web", "ann")
		began := h.now()
		key := state.RowOf(h.View(), "web", began)
		h.goTo("2027-04-10")
		h.sell("web", "bob")
		h.idle()
		h.goTo("2027-05-02")
		h.write(h.nodes[1], func(l *ledger.Ledger, now time.Time) { l.MarkGap(key, began, now, "a power cut") })
		h.goTo("2027-06-02")
		var got []string
		for _, month := range []string{"2027-03", "2027-04", "2027-05", "2027-06"} {
			for _, l := range h.invoice(month) {
				for _, g := range l.Gaps {
					got = append(got, l.Account+g.Start.Format(" 01-02")+g.End.Format(" 01-02"))
				}
			}
		}
		if want := []string{"ann 03-25 04-01", "ann 04-01 04-10", "bob 04-10 05-01", "bob 05-01 05-02"}; !slices.Equal(got, want) {
			h.t.Errorf("the gaps are %q, want %q", got, want)
		}
		for target, want := range map[string]int{path + "/vm:web/periods": 3, "/v1/traffic-usage?month=2027-04": 2} {
			if got := strings.Count(string(h.call(http.MethodGet, target, nil)), "a power cut"); got != want {
				h.t.Errorf("%s names the gap %d times, want %d", target, got, want)
			}
		}
	})
}

func TestAStatementLacksARecordedGapUnlessItShowsAllOfIt(t *testing.T) {
	gap := func(vm string, start, end int64) bill.TrafficGap {
		return bill.TrafficGap{VM: vm, Start: time.Unix(start, 0), End: time.Unix(end, 0), Recorded: true}
	}
	for name, c := range map[string]struct {
		shown bill.TrafficGap
		lacks bool
	}{
		"the same gap":     {gap("web", 10, 20), false},
		"a gap of all VMs": {gap("", 0, 30), false},
		"another VM's gap": {gap("db", 10, 20), true},
		"a later start":    {gap("web", 11, 20), true},
		"an earlier end":   {gap("web", 10, 19), true},
	} {
		statement := bill.Figures{Gaps: []bill.TrafficGap{c.shown}}
		if got := statement.LacksGap(gap("web", 10, 20)); got != c.lacks {
			t.Errorf("the statement shows %s: LacksGap is %t", name, got)
		}
	}
}

func TestAnUncountedVMIsOnTheInvoiceOnlyIfTheFleetCounts(t *testing.T) {
	withHoster(t, func(h *hoster) {
		nics := []fsm.NIC{{MAC: fsm.MAC{2, 1}, Network: fsm.NetworkUserspace}}
		h.Apply(fsm.ObserveVM{ID: "web", Node: "n2", Phase: fsm.PhaseRunning, Epoch: 1, NICs: nics})
		h.sell("web", "ann")
		h.wantInvoice("2027-03")
		h.create("db", "bob")
		h.setQuota("vm:db", state.QuotaTerms{Bytes: 20})
		h.wantInvoice("2027-03", "ann/ 03-01..04-01 0 of 0+0", "bob/db 03-01..04-01 0 of 20+0")
		lines := h.invoice("2027-03")
		if !strings.Contains(strings.Join(lines[0].Incomplete, "; "), "VM web is not counted") || len(lines[1].Incomplete) > 0 {
			h.t.Errorf("the invoice has %s", state.Encoded(lines))
		}
	})
}

// watcherAfterLoss returns a watcher whose next result is the present state with fsm.ErrCompacted. Its store has gone back by one entry,
// which is quicker than filling the change feed.
func (h *hoster) watcherAfterLoss() *fsm.Watcher {
	var snapshot bytes.Buffer
	h.must(h.View().WriteSnapshot(&snapshot))
	h.Apply(fsm.DeclareVM{ID: "later"})
	store, err := h.View().Clone()
	h.must(err)
	w := store.Watch(0)
	_, _, err = w.Next(h.t.Context())
	h.must(errors.Join(err, store.Restore(&snapshot)))
	return w
}

func TestAQuotaIsRecordedEvenIfTheChangeFeedHasLostIt(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.overQuota("web", "ann")
		h.resign()
		before := h.View().Index()
		h.create("db", "bob")
		h.setQuota("vm:db", state.QuotaTerms{Bytes: 50})
		lossy := h.watcherAfterLoss()
		recorder := &state.Recorder{Node: h.leader.recorder.Node, Tenancy: h.leader.recorder.Tenancy}
		recorder.Node.Watch = func(from uint64) *fsm.Watcher {
			if from <= before {
				return lossy
			}
			return h.Watch(from)
		}
		h.resign = h.background(recorder.Run)
		h.idle()
		if j := state.ReadJournal(h.View(), "vm:db"); len(j.Contracts) != 1 || j.Contracts[0].Owner != "bob" {
			h.t.Errorf("the journal has %s", state.Encoded(j.Entries))
		}
	})
}

func TestLateDataBecomesACorrection(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.overQuota("web", "ann")
		n := h.nodes[1]
		h.write(n, func(l *ledger.Ledger, now time.Time) {
			l.Open.Readings["web"] = &ledger.Reading{Row: state.RowOf(h.View(), "web", now), At: now}
		})
		h.idle()
		n.stop()
		h.send("web", 5)
		h.goTo("2027-04-03")
		if _, err := h.leader.closer.Round(h.t.Context()); err != nil || len(h.statements()) > 0 {
			h.t.Fatalf("the leader does not wait for the silent node: %v", err)
		}
		first := "1: " + marchOfWeb + ", bill 10"
		h.wantStatements(first)
		h.start(n)
		h.wantStatements(first, "2: ann/web 03-01..04-01 35 of 20+0, bill 5")
		if l := h.invoice("2027-03")[0]; l.Used != 30 || len(l.Gaps) != 1 || !l.Gaps[0].End.Equal(l.End) || numberText(l.CorrectedBy...) != "2" {
			h.t.Errorf("the invoice has %s", state.Encoded(l))
		}
		rows := strings.Split(string(h.call(http.MethodGet, statementsPath+".csv?after=1", nil)), "\n")
		if len(rows) != 3 || !strings.HasPrefix(rows[1], "2,1,2027-04-03") || strings.Count(rows[0], ",") != strings.Count(rows[1], ",") {
			h.t.Errorf("the CSV is %q", rows)
		}
		for number, want := range map[string]int{"/2": http.StatusOK, "/3": http.StatusNotFound} {
			if w := h.request(http.MethodGet, statementsPath+number, nil); w.Code != want {
				h.t.Errorf("%s: %d %s", number, w.Code, w.Body)
			}
		}
	})
}

// The leader fails before each of its commands in turn, and stays down until the next one has closed the period.
func TestALeaderFailsWhileClosing(t *testing.T) {
	for succeeding := range 3 {
		withHoster(t, func(h *hoster) {
			h.overQuota("web", "ann")
			h.goTo("2027-04-03")
			left := succeeding
			h.Set(func() {
				h.FailWith = func(fsm.Command) error {
					if left--; left < 0 {
						return errors.New("it does not lead")
					}
					return nil
				}
			})
			if _, err := h.leader.closer.Round(h.t.Context()); (err == nil) != (succeeding == 2) {
				h.t.Fatalf("after %d commands: %v", succeeding, err)
			}
			h.nodes[0].stop()
			h.Set(func() { h.FailWith = nil })
			h.elect(h.nodes[2])
			h.wantStatements("1: " + marchOfWeb + ", bill 10")
			before := state.Encoded(h.statements())
			h.startAll()
			h.closePeriods()
			if after := state.Encoded(h.statements()); !bytes.Equal(before, after) {
				h.t.Errorf("with the old leader back, the statements are %s", after)
			}
		})
	}
}

func TestStatementsSurviveTheRestoreOfAnOlderBackup(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.overQuota("web", "ann")
		backup := h.Proposals()
		h.setQuota("vm:web", state.QuotaTerms{Bytes: 25})
		h.overQuota("db", "bob")
		h.goTo("2027-04-03")
		march := []string{"1: ann/web 03-01..04-01 30 of 25+0, bill 5", "2: bob/db 03-01..04-01 30 of 20+0, bill 10"}
		h.wantStatements(march...)
		h.restore(backup)
		h.wantStatements(march...)
		h.goTo("2027-05-03")
		h.wantStatements(append(march,
			"100000001: ann/web 04-01..05-01 0 of 20+0, bill 0", "100000002: bob/db 04-01..04-03 0 of 20+0, bill 0")...)
	})
}

func TestARestoreKeepsTheStatementsAfterALostFile(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.overQuota("web", "ann")
		backup := h.Proposals()
		h.goTo("2027-05-03")
		h.closePeriods()
		before := h.statements()
		h.stopAll()
		for _, n := range h.nodes {
			for _, path := range n.replicas("traffic-statements", "n1", "000000000000001_") {
				h.must(os.Truncate(path, 10))
			}
		}
		h.restore(backup)
		if _, err := h.leader.closer.Round(h.t.Context()); err != nil || len(h.statements()) > 0 {
			h.t.Fatalf("the leader does not wait for the file: %v", err)
		}
		h.wantStatements("2: ann/web 04-01..05-01 0 of 20+0, bill 0", "100000001: "+marchOfWeb+", bill 10")
		const march = "05580d52910a97562c965f0210f7bc83" // billing systems have stored it
		if after := h.statements(); before[0].Key != march || after[1].Key != march || after[0].Key == march {
			h.t.Errorf("March had the key %s and has %s; April has %s", before[0].Key, after[1].Key, after[0].Key)
		}
	})
}

func TestLateRatesBecomeACorrection(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.overQuota("web", "ann")
		h.goTo("2027-04-03")
		answers := maps.Clone(*h.nodes[1].serving.Load())
		delete(answers, string(statements.AskRates))
		all := h.nodes[1].serving.Swap(&answers)
		h.closePeriods()
		h.wantStatements("1: " + marchOfWeb + ", bill 10")
		h.nodes[1].serving.Store(all)
		h.closePeriods()
		if got := h.statements(); len(got) != 2 || got[0].Out95 != nil || got[1].Out95 == nil || got[1].UsedChange != 0 {
			h.t.Errorf("the statements are %s", state.Encoded(got))
		}
	})
}

func TestAnAccountsQuotaBillsNothingTwiceUnmarked(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.create("web", "ann")
		h.setQuota("vm:web", state.QuotaTerms{Bytes: 20, Day: 10})
		h.idle()
		h.goTo("2027-04-05")
		h.send("web", 100)
		h.goTo("2027-04-20")
		h.setQuota("account:ann", state.QuotaTerms{Bytes: 50})
		h.send("web", 10)
		h.removeQuota("account:ann")
		h.send("web", 1)
		h.wantInvoice("2027-04", "ann/ 04-10..04-20 10 of 50+0", "ann/web 04-10..05-10 11 of 20+0")
		if got := h.invoice("2027-04")[1].AlsoOut; got != 10 {
			h.t.Errorf("%d bytes are said to be on the account's line", got)
		}
	})
}

func TestALostStatementIsNotIssuedAgain(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.overQuota("web", "ann")
		h.goTo("2027-04-03")
		h.closePeriods()
		h.stopAll()
		for _, n := range h.nodes {
			for _, path := range n.replicas("traffic-statements", "n1", "") {
				h.must(os.Truncate(path, 10))
			}
		}
		h.startAll()
		h.goTo("2027-05-03")
		if _, err := h.leader.closer.Round(h.t.Context()); err == nil {
			h.t.Error("the closer does not report the loss")
		}
		for _, target := range []string{statementsPath, statementsPath + ".csv"} {
			if w := h.request(http.MethodGet, target, nil); w.Code != http.StatusServiceUnavailable {
				h.t.Errorf("%s: %d %s", target, w.Code, w.Body)
			}
		}
		later := getAll[statements.TrafficStatement](h, statementsPath+"?after=1")
		if len(later) != 1 || later[0].Start.Month() != time.April || len(h.invoice("2027-03")[0].Incomplete) != 1 {
			h.t.Errorf("the later statements are %s, and March has %s", state.Encoded(later), state.Encoded(h.invoice("2027-03")))
		}
	})
}

func TestAPeriodThatAWrongClockHasClosedGoesOn(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.overQuota("web", "ann")
		h.goTo("2027-04-03")
		h.closePeriods()
		h.goTo("2027-03-26")
		h.buy("vm:web", 8)
		h.send("web", 5)
		h.wantInvoice("2027-03", "ann/web 03-01..04-01 35 of 20+8")
		h.goTo("2027-04-03")
		h.wantStatements("1: "+marchOfWeb+", bill 10", "2: ann/web 03-01..04-01 35 of 20+8, bill -3")
	})
}
