package ledger

import (
	"cmp"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/tenancy"
)

// Gap is a time in which traffic may be missing from the ledger.
type Gap struct {
	VM    string    `json:"vm,omitempty"`
	Owner string    `json:"owner,omitempty"` // when the gap began
	From  time.Time `json:"from"`
	Until time.Time `json:"until"`
	Why   string    `json:"why"`
}

// MarkGap records that traffic of a row's VM may be missing between two times. It extends a gap with the same reason that has just ended,
// so it can be called at each reading.
func (l *Ledger) MarkGap(key state.RowKey, from, until time.Time, why string) {
	l.Row(key).Gap = why
	if until.Before(from) { // the clock was set back
		from, until = until, from
	}
	from, until = from.UTC(), bill.Later(until, from.Add(time.Millisecond)).UTC()
	for i, g := range slices.Backward(l.Open.Gaps) {
		if g.VM == key.VM && g.Owner == key.Owner && g.Why == why && !from.Before(g.From) && from.Sub(g.Until) <= SaveEvery {
			l.Open.Gaps[i].Until = bill.Later(g.Until, until)
			return
		}
	}
	l.Open.Gaps = append(l.Open.Gaps, Gap{VM: key.VM, Owner: key.Owner, From: from, Until: until, Why: why})
}

// endFutureGaps ends the gaps that reach far into the future. They were marked by a wrong clock that nobody could contradict, as in a fleet
// with one voter. The page of that date stays open, so it has all such gaps.
func (l *Ledger) endFutureGaps(now time.Time) {
	for i, g := range l.Open.Gaps {
		if g.From.Before(now) && g.Until.Sub(now) > 24*time.Hour {
			l.Open.Gaps[i].Until = now.UTC()
		}
	}
}

// Text describes the gap for an invoice.
func (g *Gap) Text() string { return "VM " + g.VM + ": " + g.Why }

// Touches reports whether the gap overlaps a period.
func (g *Gap) Touches(p bill.Period) bool { return !p.Within(g.From, g.Until).Empty() }

// gapsSince returns the gaps that reach past a time. A gap during which its VM was sold is split between the owners.
func (rd *Reader) gapsSince(e *Extract, since time.Time) (gaps []Gap) {
	view := rd.Node.View()
	for _, p := range e.pages {
		for _, g := range p.Gaps {
			if g.Until.After(since) {
				gaps = append(gaps, g.byOwner(rd.Past.Read(view).Periods(g.VM))...)
			}
		}
	}
	return gaps
}

func (g *Gap) byOwner(tenancies []tenancy.Period) []Gap {
	parts := []Gap{*g}
	for i, t := range tenancies {
		latest := &parts[len(parts)-1]
		if t.At.After(g.From) && t.At.Before(g.Until) && t.Owner != latest.Owner {
			latest.Until = t.At
			parts = append(parts, Gap{VM: g.VM, Owner: t.Owner, From: t.At, Until: g.Until, Why: g.Why})
		}
		if deleted := i == len(tenancies)-1 && t.Until.After(g.From); deleted {
			parts[len(parts)-1].Until = bill.Earlier(g.Until, t.Until)
		}
	}
	return parts
}

// unreportedUntil returns the latest time at which a VM can have had traffic on a node that is down or retired.
func unreportedUntil(view *fsm.View, node, id string, now time.Time) time.Time {
	if n, known := view.Node(node); known && n.State == fsm.NodeRetired {
		now = bill.Earlier(now, n.RetiredAt)
	}
	if vm, known := view.VM(id); known && vm.Node != node {
		now = bill.Earlier(now, cmp.Or(view.AppliedBy(vm.Revision), now))
	}
	return now
}

// GapText describes the row's gap, or returns "" if it has none.
func (r *Row) GapText() string {
	if r.Gap == "" {
		return ""
	}
	return "VM " + r.VM + ": " + r.Gap
}
