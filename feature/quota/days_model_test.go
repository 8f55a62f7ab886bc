package quota

import (
	"flag"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/feature/quota/internal/statements"
	"github.com/palisade/palisade/httpapi/wire"
)

var daysSeeds = flag.Uint64("days-seeds", 2, "how many seeds TestDaysAddUpToTheInvoice runs")

// daysModel compares the days of each account and VM with the whole invoice, and with the bursts that the model has sent.
type daysModel struct {
	*model
	seen map[string]int // how often each case was compared
}

// Quotas change their zones and billing days, and VMs are sold, reinstalled and deleted, while periods are closed and nodes fail.
func TestDaysAddUpToTheInvoice(t *testing.T) {
	seen := map[string]int{}
	for seed := range *daysSeeds {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			withHoster(t, func(h *hoster) {
				m := &model{hoster: h, Rand: rand.New(rand.NewPCG(seed, 2)), done: map[string]int{}}
				(&daysModel{m, seen}).run()
				for change, count := range m.done {
					seen[change] += count
				}
			})
		})
	}
	t.Log(seen)
	cases := []string{"sale", "reinstall", "reset", "plan change", "statement", "late", "waived", "gap", "zone", "others", "burst"}
	for _, want := range cases {
		if seen[want] == 0 {
			t.Errorf("the case %q has never come up", want)
		}
	}
}

func (m *daysModel) run() {
	m.setQuota("account:both", m.terms())
	for round := range 8 {
		for len(m.vms) < 5 {
			vm := m.newVM(pick(m.model, modelAccounts))
			m.vms = append(m.vms, vm)
			if m.IntN(2) == 0 {
				m.setQuota("vm:"+vm, m.terms())
			}
		}
		for range 3 {
			m.do(m.changes())
			m.enforce()
			m.traffic(pick(m.model, m.nodes))
			m.skip(time.Duration(m.IntN(3*24*60)) * time.Minute)
		}
		if round%4 == 3 { // a node books traffic and is then silent until periods have been closed without it
			silent := m.nodes[1+m.IntN(2)]
			silent.stop()
			m.book(silent)
			m.compareAll()
			m.skip(20 * day)
			m.closePeriods()
			m.compareAll()
			m.start(silent)
			m.closePeriods()
			m.compareAll()
		}
	}
	m.compareBursts()
}

func (m *daysModel) month(back int) string {
	year, month, _ := m.now().Date()
	return time.Date(year, month-time.Month(back), 1, 0, 0, 0, 0, time.UTC).Format(statements.MonthLayout)
}

func (m *daysModel) compareAll() {
	for _, month := range []string{"", "&month=" + m.month(1)} {
		invoice, ofAccount := map[statements.LineKey]statements.InvoiceLine{}, map[string]int{}
		for _, l := range getAll[statements.InvoiceLine](m.hoster, invoicePath+"?limit=200"+month) {
			invoice[statements.LineKey{Account: l.Account, VM: l.VM, Start: l.Start.UnixMilli()}] = l
			ofAccount[l.Account]++
		}
		for _, account := range slices.DeleteFunc(slices.Clone(modelAccounts), func(a string) bool { return a == "" }) {
			lines := m.days("account=" + account + month).Lines
			if len(lines) != ofAccount[account] {
				m.t.Fatalf("%s has %d lines on the invoice of %q, but these by day: %s", account, ofAccount[account], month, state.Encoded(lines))
			}
			m.compareLines(lines, invoice)
		}
		for _, vm := range m.vms {
			m.compareLines(m.days("vm="+vm+month).Lines, invoice)
		}
	}
}

func plus(a, b wire.TrafficAmount) wire.TrafficAmount {
	return wire.TrafficAmount{
		In: a.In + b.In, Out: a.Out + b.Out, WaivedIn: a.WaivedIn + b.WaivedIn, WaivedOut: a.WaivedOut + b.WaivedOut, Used: a.Used + b.Used,
	}
}

func (m *daysModel) compareLines(lines []wire.TrafficLine, invoice map[statements.LineKey]statements.InvoiceLine) {
	for _, l := range lines {
		want := invoice[keyOfLine(&l)]
		billed := wire.TrafficAmount{In: want.In, Out: want.Out, WaivedIn: want.WaivedIn, WaivedOut: want.WaivedOut, Used: want.Used}
		var days, vms wire.TrafficAmount
		for _, d := range l.Days {
			days = plus(days, d.TrafficAmount)
		}
		for _, vm := range l.VMs {
			vms = plus(vms, vm.TrafficAmount)
		}
		fail := func(why string) { m.t.Fatalf("%s:\n%s\ninvoice: %s", why, state.Encoded(l), state.Encoded(want)) }
		switch {
		case l.TrafficAmount != billed, l.Excess != want.Excess, l.Statement != want.Statement, !l.End.Equal(want.End):
			fail("the line differs from the invoice")
		case plus(days, l.OtherVMs) != plus(billed, l.Late), l.Undated != wire.TrafficAmount{}: // no file is lost here
			fail("the days do not add up to the invoice")
		case vms != days:
			fail("the VMs do not add up to the days")
		case l.Late != wire.TrafficAmount{} && len(l.CorrectedBy) == 0:
			fail("no correction explains the late traffic")
		}
		for name, applies := range map[string]bool{
			"statement": l.Statement > 0, "late": l.Late.Used > 0, "waived": days.WaivedIn > 0, "gap": len(l.Gaps) > 0,
			"zone": l.Zone != "UTC", "others": l.OtherVMs.Used > 0,
		} {
			if applies {
				m.seen[name]++
			}
		}
	}
}

// compareBursts checks that each burst of an owner is among the days of its VM, on that owner's line, and that a lost one has a gap. A row
// that began before its quota got a zone can't be split, so the burst may be on the day before.
func (m *daysModel) compareBursts() {
	byVM := map[string][]wire.TrafficLine{}
	for _, b := range m.bursts {
		if _, asked := byVM[b.vm]; !asked {
			for back := range 5 {
				byVM[b.vm] = append(byVM[b.vm], m.days("vm="+b.vm+"&month="+m.month(back)).Lines...)
			}
		}
		if b.owner == "" {
			continue
		}
		m.seen["burst"]++
		if !slices.ContainsFunc(byVM[b.vm], func(l wire.TrafficLine) bool { return hasBurst(&l, b) }) {
			m.t.Fatalf("no day has %+v at %v: %s", *b, b.at, state.Encoded(byVM[b.vm]))
		}
	}
}

func hasBurst(l *wire.TrafficLine, b *burst) bool {
	at := b.at.In((&state.QuotaTerms{Zone: l.Zone}).Location())
	dates := []string{at.Format(time.DateOnly), at.AddDate(0, 0, -1).Format(time.DateOnly)}
	return l.Account == b.owner && slices.ContainsFunc(l.Days, func(d wire.TrafficDay) bool {
		if b.lost {
			return d.Gap && d.Day == dates[0]
		}
		return slices.Contains(dates, d.Day) && d.Out >= b.bytes && d.WaivedIn >= b.waived
	})
}
