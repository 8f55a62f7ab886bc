package statements

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/internal/stored"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/feature/quota/internal/state"
)

// InvoiceLine is the public traffic of one customer in one period.
type InvoiceLine struct {
	bill.Figures
	Statement   uint64   `json:"statement,omitempty" doc:"The number of its statement, once it is closed. The figures then never change"`
	CorrectedBy []uint64 `json:"corrected_by,omitempty" nullable:"false" doc:"Later statements, for data that came after it was closed"`

	nodes  []string              // the nodes to ask for this line's rates
	shares map[string]bill.Share // by the node that has counted
	parts  []*lineParts          // of the nodes that have sent any
}

func (l *InvoiceLine) key() LineKey { return keyOf(&l.Figures) }

func keyOf(l *bill.Figures) LineKey {
	return LineKey{Account: l.Account, VM: l.VM, Start: l.Start.UnixMilli()}
}

// SumLines adds up the answers to AskLines. The lines are sorted, and have no percentiles yet.
func (s *LineIndex) SumLines(answers *stored.Answers[LinesAnswer]) []InvoiceLine {
	byKey := map[LineKey]*InvoiceLine{}
	lineOf := func(k LineKey) *InvoiceLine {
		if byKey[k] == nil {
			byKey[k] = s.EmptyLine(k)
		}
		return byKey[k]
	}
	for k := range s.contractLines {
		lineOf(k)
	}
	for node, a := range answers.Of {
		for _, share := range a.Lines {
			if s.mayHave(share.LineKey) {
				lineOf(share.LineKey).addShare(&share, node, answers.Holder[node])
			}
		}
	}
	lost := LossesOf(s.View, answers, func(a *LinesAnswer) []string { return a.Damaged })
	counting := usage.Wanted(s.View)
	for vm := range s.presentVMs() {
		if why := lost.Uncounted(vm); why != "" && counting {
			for _, k := range s.linesOf(&ledger.Row{RowKey: state.RowKey{VM: vm.ID, Owner: vm.Owner, From: s.Now.UnixMilli()}}) {
				lineOf(k).Incomplete = append(lineOf(k).Incomplete, why)
			}
		}
	}
	service := s.serviceTimes()
	for k, spans := range service { // an account whose whole traffic may be lost needs a line that says so
		if slices.ContainsFunc(spans, lost.mayHaveLost) {
			lineOf(k)
		}
	}
	lines := make([]InvoiceLine, 0, len(byKey))
	for _, k := range slices.SortedFunc(maps.Keys(byKey), LineKey.compare) {
		line := byKey[k]
		setTotals(&line.Figures, line.shares)
		line.Service = mergePeriods(service[k])
		line.Gaps = bill.MergeGaps(append(line.Gaps, lost.gapsIn(bill.Period{Start: line.Start, End: line.End})...))
		for _, g := range line.Gaps {
			line.Incomplete = append(line.Incomplete, g.Why)
		}
		slices.Sort(line.Incomplete)
		line.Incomplete = slices.Compact(line.Incomplete)
		lines = append(lines, *line)
	}
	return lines
}

// EmptyLine returns a line with its terms and purchases.
func (s *LineIndex) EmptyLine(k LineKey) *InvoiceLine {
	line, start := bill.Figures{Account: k.Account, VM: k.VM, Incomplete: []string{}}, time.UnixMilli(k.Start)
	var p bill.Period
	var terms state.QuotaTerms
	if c := s.contractOf(k); c != nil {
		p, terms = c.PeriodAt(start)
		line.Name, line.Purchases = c.Name, c.Purchases(p, k.Account)
	} else {
		p = s.UpToDate(k.QuotaID()).PeriodWithoutQuota(k.Account, start).Within(start, time.Time{})
	}
	line.Start, line.End, line.Counts, line.Allowance = p.Start, p.End, cmp.Or(terms.Counts, state.CountBoth), terms.Bytes
	for _, a := range line.Purchases {
		line.Added += a.Bytes
	}
	if k.VM != "" {
		line.Name = cmp.Or(s.nameOf(k, p), line.Name)
		line.AlsoInAccount = slices.ContainsFunc(s.accountJournal(k.Account).Contracts, func(c *state.Contract) bool {
			return !p.Within(c.Since, c.Until).Empty()
		})
	}
	return &InvoiceLine{Figures: line, shares: map[string]bill.Share{}}
}

// nameOf returns the last name that the VM of a line had under the line's account, up to the end of a period.
func (s *LineIndex) nameOf(k LineKey, p bill.Period) string {
	for _, t := range slices.Backward(s.Tenancy.Read(s.View).Periods(k.VM)) {
		if t.Owner == k.Account && t.At.Before(p.End) {
			return t.Name
		}
	}
	if vm, known := s.View.VM(k.VM); known && vm.Owner == k.Account {
		return vm.Name
	}
	return ""
}

// addShare adds what a node has counted. holder has answered for that node.
func (l *InvoiceLine) addShare(s *lineShare, node, holder string) {
	l.nodes, l.shares[node] = append(l.nodes, node, holder), s.Share
	if s.Parts != nil {
		l.parts = append(l.parts, s.Parts)
	}
	if s.Gap != "" {
		l.Incomplete = append(l.Incomplete, node+": "+s.Gap)
	}
	for _, g := range s.Gaps {
		l.Gaps = append(l.Gaps, bill.TrafficGap{Start: g.From, End: g.Until, VM: g.VM, Why: node + ": " + g.Text(), Recorded: holder == node})
	}
}

func setTotals(l *bill.Figures, shares map[string]bill.Share) {
	var sum bill.Share
	for _, s := range shares {
		sum = sum.Add(s)
	}
	l.In, l.Out, l.WaivedIn, l.WaivedOut = sum.In, sum.Out, sum.Waived.In, sum.Waived.Out
	l.AlsoIn, l.AlsoOut = sum.InAccount.In, sum.InAccount.Out
	l.Used, l.Excess = (&state.QuotaTerms{Counts: l.Counts}).Counted(sum.Traffic), 0
	if allowed := l.Allowance + l.Added; l.Allowance > 0 && l.Used > allowed {
		l.Excess = l.Used - allowed
	}
}

// NodesOf returns the nodes to ask for the rates of some lines.
func NodesOf(lines []InvoiceLine) (nodes []string) {
	for i := range lines {
		nodes = append(nodes, lines[i].nodes...)
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// RatesQuestionFor returns the question for the rates of some lines.
func RatesQuestionFor(chosen Selection, lines []InvoiceLine) RatesQuestion {
	q := RatesQuestion{Selection: chosen}
	for i := range lines {
		q.Lines = append(q.Lines, lines[i].key())
	}
	return q
}

// AddPercentiles gives lines their percentiles, from the answers to AskRates for these lines.
func AddPercentiles(lines []InvoiceLine, answers map[string]*[]ledger.Rates, now time.Time) {
	var sum ledger.Series
	for i := range lines {
		line := &lines[i]
		if line.Statement > 0 {
			continue
		}
		sum = addRates(sum.Emptied(), answers, i)
		if rated := sum.Total(); rated.In < line.In || rated.Out < line.Out { // the pages have no rates, or a node has failed since
			continue
		}
		count := min(ledger.SlotOf(now), ledger.SlotOf(line.End.Add(-time.Millisecond))) - ledger.SlotOf(line.Start) + 1
		line.In95, line.Out95 = new(Percentile95(sum.In, count)), new(Percentile95(sum.Out, count))
		line.Percentiles = bill.Percentiles(PercentilesOf(sum, bill.Period{Start: line.Start, End: line.End}, line.ServicePeriods(), now))
	}
}

// SumRates adds up the nodes' answers to AskRates for one line.
func SumRates(answers map[string]*[]ledger.Rates, line int) ledger.Series {
	return addRates(ledger.Series{}, answers, line)
}

func addRates(sum ledger.Series, answers map[string]*[]ledger.Rates, line int) ledger.Series {
	for _, a := range answers {
		if line < len(*a) {
			sum = sum.Plus((*a)[line], 0)
		}
	}
	return sum
}
