package quota

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/internal/stored"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/fsm"
)

// invoiceLine is the public traffic of one customer in one period.
type invoiceLine struct {
	Account       string    `json:"account,omitempty"`
	VM            string    `json:"vm,omitempty" doc:"If it has a quota of its own, or had no owner. Otherwise the line is for VMs of the account together"`
	Name          string    `json:"name,omitempty" doc:"Of the VM"`
	AlsoInAccount bool      `json:"also_in_account,omitempty" doc:"The account has a quota too, so its line has the same traffic again"`
	Start         time.Time `json:"start" doc:"Of the quota's period; without a quota, of the month by UTC"`
	End           time.Time `json:"end"`
	Counts        string    `json:"counts" enum:"out,in,both,larger"`
	Allowance     uint64    `json:"allowance" doc:"Bytes, by the terms at the end of the period; 0 without a quota"`
	Added         uint64    `json:"added" doc:"Bytes that were bought in the period"`
	Used          uint64    `json:"used" doc:"The bytes that count"`
	Excess        uint64    `json:"excess" doc:"Used beyond allowance and added; 0 without a quota"`
	In            uint64    `json:"bytes_in"`
	Out           uint64    `json:"bytes_out"`
	In95          *uint64   `json:"p95_in,omitempty" doc:"95th percentile of the five-minute rates so far, in bit/s. Missing if rates are missing"`
	Out95         *uint64   `json:"p95_out,omitempty"`
	Incomplete    []string  `json:"incomplete" nullable:"false" hide:"quotes" doc:"Why traffic may be missing; empty if none is"`

	nodes []string // the nodes to ask for this line's rates
}

func (l *invoiceLine) key() lineKey {
	return lineKey{Account: l.Account, VM: l.VM, Start: l.Start.UnixMilli()}
}

// sumLines adds up the answers to askLines. The lines are sorted, and have no percentiles yet.
func sumLines(view *fsm.View, chosen selection, answers *stored.Answers[linesAnswer]) []invoiceLine {
	s := newLineIndex(view, chosen)
	sums, gaps := map[lineKey]traffic{}, map[lineKey][]string{}
	for _, q := range loadAll(view) { // a customer without traffic has a line, too
		if q.vm != "" && isGone(view, q.vm) || q.replaced(view) {
			continue
		}
		for at := s.Now; at.After(later(s.since(), s.Now.Add(-keptTime))); {
			p, terms := q.billedAt(at)
			if s.has(p, q.owner) && terms.Bytes > 0 {
				sums[lineKey{Account: q.owner, VM: q.vm, Start: p.start.UnixMilli()}] = traffic{}
			}
			at = p.start.Add(-time.Millisecond)
		}
	}
	nodes := map[lineKey][]string{}
	for node, a := range answers.Of {
		for _, share := range a.Lines {
			nodes[share.lineKey] = append(nodes[share.lineKey], node, answers.Holder[node])
			sums[share.lineKey] = sums[share.lineKey].plus(share.traffic)
			if share.Gap != "" {
				gaps[share.lineKey] = append(gaps[share.lineKey], node+": "+share.Gap)
			}
		}
	}
	lost := lossesOf(view, answers, func(a *linesAnswer) []string { return a.Damaged })
	counting := usage.Wanted(view)
	for vm := range view.VMs("") {
		if why := lost.uncounted(vm); why != "" && counting {
			for _, k := range s.linesOf(&row{rowKey: rowKey{VM: vm.ID, Owner: vm.Owner, From: s.Now.UnixMilli()}}) {
				sums[k], gaps[k] = sums[k].plus(traffic{}), append(gaps[k], why) // the line must not be missing
			}
		}
	}
	lines := make([]invoiceLine, 0, len(sums))
	for _, k := range slices.SortedFunc(maps.Keys(sums), lineKey.compare) {
		line := s.quotaOf(k).line(k, sums[k])
		line.nodes = nodes[k]
		line.Incomplete = append(lost.in(period{line.Start, line.End}), gaps[k]...)
		line.AlsoInAccount = k.VM != "" && s.ofAccount(k.Account).wasSet(line.End.Add(-time.Millisecond))
		slices.Sort(line.Incomplete)
		if vm, known := view.VM(k.VM); known {
			line.Name = vm.Name
		}
		lines = append(lines, line)
	}
	return lines
}

func (q *quota) line(k lineKey, t traffic) invoiceLine {
	p, terms := q.billedAt(time.UnixMilli(k.Start))
	line := invoiceLine{
		Account: k.Account, VM: k.VM, Start: p.start, End: p.end, Counts: cmp.Or(terms.Counts, countBoth), Allowance: terms.Bytes,
		Added: q.added(p, k.Account), Used: terms.counted(t), In: t.In, Out: t.Out,
	}
	if allowed := line.Allowance + line.Added; line.Allowance > 0 && line.Used > allowed {
		line.Excess = line.Used - allowed
	}
	return line
}

func ratesQuestionFor(chosen selection, lines []invoiceLine) ratesQuestion {
	q := ratesQuestion{selection: chosen}
	for i := range lines {
		q.Lines = append(q.Lines, lines[i].key())
	}
	return q
}

// addPercentiles gives lines their percentiles, from the answers to askRates for these lines.
func addPercentiles(lines []invoiceLine, answers map[string]*[]rates, now time.Time) {
	for i := range lines {
		line, sum := &lines[i], series{}
		for _, a := range answers {
			if i < len(*a) {
				sum = sum.plus((*a)[i], 0)
			}
		}
		if rated := sum.total(); rated.In < line.In || rated.Out < line.Out { // an earlier release has counted, or a node has failed since
			continue
		}
		count := min(slotOf(now), slotOf(line.End.Add(-time.Millisecond))) - slotOf(line.Start) + 1
		line.In95, line.Out95 = new(percentile95(sum.in, count)), new(percentile95(sum.out, count))
	}
}
