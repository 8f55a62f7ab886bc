package statements

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/internal/stored"
	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/httpapi/wire"
)

// BreakDown returns the chosen lines of the invoice with their days and VMs. answers are those to AskLines for the index's selection,
// which must have a Breakdown. closed is nil for the present periods. keep selects the lines that are returned.
func (s *LineIndex) BreakDown(answers *stored.Answers[LinesAnswer], closed *ClosedLines, keep func(LineKey) bool) []wire.TrafficLine {
	lines := s.SumLines(answers)
	counted := make(map[LineKey]*bill.Figures, len(lines)) // by the ledgers as they are now
	for i := range lines {
		counted[lines[i].key()] = &lines[i].Figures
	}
	if closed != nil {
		closed.Keep(s.Selection)
		lines = closed.Overlay(lines, s.Now)
	}
	var out []wire.TrafficLine
	for i := range lines {
		if k := lines[i].key(); keep(k) {
			out = append(out, s.breakDownLine(&lines[i], cmp.Or(counted[k], &bill.Figures{})))
		}
	}
	return out
}

func (s *LineIndex) breakDownLine(l *InvoiceLine, counted *bill.Figures) wire.TrafficLine {
	k := l.key()
	zone := s.EmptyLine(k).Start.Location() // a stored statement has only the offset
	billed := bill.Share{Traffic: bill.Traffic{In: l.In, Out: l.Out}, Waived: bill.Traffic{In: l.WaivedIn, Out: l.WaivedOut}}
	out := wire.TrafficLine{
		Account: l.Account, VM: l.VM, Name: l.Name, AlsoInAccount: l.AlsoInAccount, Start: l.Start, End: l.End, Zone: zone.String(),
		Counts: l.Counts, Allowance: l.Allowance, Added: l.Added, Excess: l.Excess, TrafficAmount: l.amount(billed),
		Statement: l.Statement, CorrectedBy: l.CorrectedBy, Incomplete: l.Incomplete,
	}
	if !s.Breakdown.covers(k) {
		return out
	}
	byDay, byVM := map[string]bill.Share{}, map[string]bill.Share{}
	var found, others bill.Share
	for _, parts := range l.parts {
		for start, share := range parts.ByStart {
			day := time.UnixMilli(start).In(zone).Format(time.DateOnly)
			byDay[day], found = byDay[day].Add(share), found.Add(share)
		}
		for vm, share := range parts.ByVM {
			byVM[vm] = byVM[vm].Add(share)
		}
		others, found = others.Add(parts.Others), found.Add(parts.Others)
	}
	out.OtherVMs, out.Undated, out.Late = l.amount(others), l.amount(billed.Beyond(found)), l.amount(found.Beyond(billed))
	gaps := l.Gaps
	if l.Statement > 0 {
		gaps, out.Incomplete = gapsOfClosedLine(&l.Figures, counted, out.Undated != wire.TrafficAmount{})
	}
	for _, g := range gaps {
		if g.VM == "" || s.Breakdown.includes(k, g.VM) {
			out.Gaps = append(out.Gaps, wire.CountingGap{Start: g.Start, End: g.End, Why: g.Why})
		}
	}
	out.Days, out.VMs = s.listDays(l, zone, byDay, out.Gaps), s.listVMs(l, byVM)
	return out
}

// gapsOfClosedLine returns the gaps in the days of a closed line, and why traffic may be missing. The days come from the ledgers as they
// are now, and late data may have filled a gap of the statement. So the statement's gaps count only if the ledgers have lost traffic.
func gapsOfClosedLine(statement, counted *bill.Figures, lost bool) (gaps []bill.TrafficGap, reasons []string) {
	if !lost {
		return counted.Gaps, append([]string{}, counted.Incomplete...)
	}
	reasons = append(append([]string{}, counted.Incomplete...), statement.Incomplete...)
	slices.Sort(reasons)
	return bill.MergeGaps(slices.Concat(counted.Gaps, statement.Gaps)), slices.Compact(reasons)
}

// amount converts a part of the line. Under the terms "larger", each part counts the direction that is larger in the whole line, because
// the larger directions of the single days would add up to more than the line.
func (l *InvoiceLine) amount(part bill.Share) wire.TrafficAmount {
	out := wire.TrafficAmount{In: part.In, Out: part.Out, WaivedIn: part.Waived.In, WaivedOut: part.Waived.Out}
	switch {
	case l.Counts != state.CountLarger:
		out.Used = (&state.QuotaTerms{Counts: l.Counts}).Counted(part.Traffic)
	case l.In > l.Out:
		out.Used = part.In
	default:
		out.Used = part.Out
	}
	return out
}

// listDays returns each day of a line up to today, and any later day on which a wrong clock has booked traffic.
func (s *LineIndex) listDays(l *InvoiceLine, zone *time.Location, byDay map[string]bill.Share, gaps []wire.CountingGap) []wire.TrafficDay {
	days := map[string]wire.TrafficDay{}
	for date, share := range byDay {
		days[date] = wire.TrafficDay{Day: date, TrafficAmount: l.amount(share)}
	}
	year, month, first := l.Start.In(zone).Date()
	for n := first; ; n++ {
		p := bill.Period{Start: state.Midnight(year, month, n, zone), End: state.Midnight(year, month, n+1, zone)}
		if !p.Start.Before(l.End) || p.Start.After(s.Now) {
			break
		}
		date := p.Start.Format(time.DateOnly)
		inGap := slices.ContainsFunc(gaps, func(g wire.CountingGap) bool { return !p.Within(g.Start, g.End).Empty() })
		days[date] = wire.TrafficDay{Day: date, TrafficAmount: days[date].TrafficAmount, Gap: inGap}
	}
	return slices.SortedFunc(maps.Values(days), func(a, b wire.TrafficDay) int { return cmp.Compare(a.Day, b.Day) })
}

// listVMs returns the VMs of a line, the one with the most traffic first.
func (s *LineIndex) listVMs(l *InvoiceLine, byVM map[string]bill.Share) (vms []wire.TrafficShare) {
	for vm, share := range byVM {
		name := s.nameOf(LineKey{Account: l.Account, VM: vm}, bill.Period{Start: l.Start, End: l.End})
		vms = append(vms, wire.TrafficShare{VM: vm, Name: name, TrafficAmount: l.amount(share)})
	}
	slices.SortFunc(vms, func(a, b wire.TrafficShare) int { return cmp.Or(cmp.Compare(b.Used, a.Used), cmp.Compare(a.VM, b.VM)) })
	return vms
}
