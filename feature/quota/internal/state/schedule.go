package state

import (
	"cmp"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/bill"
)

// schedule divides time into periods, for enforcement and for invoices. The zero value gives calendar months by UTC.
type schedule struct {
	terms  QuotaTerms
	past   []pastTerms // the oldest first
	resets []time.Time
}

// termsSince returns the time from which the present terms apply, zero if there were no others.
func (s *schedule) termsSince() time.Time {
	if len(s.past) == 0 {
		return time.Time{}
	}
	return s.past[len(s.past)-1].Until
}

// at returns the period of a time, and its terms. Periods never overlap, also when the day or the zone has changed.
func (s *schedule) at(t time.Time) (bill.Period, QuotaTerms) {
	terms := s.terms
	var from, until time.Time
	for _, past := range s.past {
		if past.Until.After(t) {
			terms, until = past.QuotaTerms, past.Until
			break
		}
		from = past.Until
	}
	p := terms.CycleAt(t).Within(from, until)
	for _, reset := range s.resets {
		if reset.After(t) {
			p = p.Within(time.Time{}, reset)
		} else {
			p = p.Within(reset, time.Time{})
		}
	}
	return p, terms
}

// CycleAt returns the time from one billing day to the next.
func (t *QuotaTerms) CycleAt(at time.Time) bill.Period {
	zone := t.Location()
	year, month, _ := at.In(zone).Date()
	begins := func(month time.Month) time.Time {
		days := time.Date(year, month+1, 0, 0, 0, 0, 0, time.UTC).Day()
		return Midnight(year, month, min(cmp.Or(t.Day, 1), days), zone)
	}
	if at.Before(begins(month)) {
		month--
	}
	return bill.Period{Start: begins(month), End: begins(month + 1)}
}

func (q *Quota) schedule() *schedule { return &schedule{q.QuotaTerms, q.Past, q.Resets} }

// PeriodAt returns the period that a time is in.
func (q *Quota) PeriodAt(t time.Time) bill.Period {
	p, _ := q.schedule().at(t)
	return p
}

// SetTerms replaces the terms. The periods that have ended keep theirs.
func (q *Quota) SetTerms(t QuotaTerms, now time.Time) {
	running, old := q.schedule().at(now)
	q.QuotaTerms = t
	q.endTerms(old, bill.Later(running.Start, t.CycleAt(now).Start))
}

// endTerms makes a period begin at a time, unless the present terms began later.
func (q *Quota) endTerms(old QuotaTerms, at time.Time) {
	if q.schedule().termsSince().Before(at) {
		q.Past = Last(append(q.Past, pastTerms{old, at}), KeptPeriods)
	}
}

// LastPeriods returns count periods, the present one first.
func (q *Quota) LastPeriods(now time.Time, count int) []bill.Period {
	periods := []bill.Period{q.PeriodAt(now)}
	for len(periods) < count {
		periods = append(periods, q.PeriodAt(periods[len(periods)-1].Start.Add(-time.Millisecond)))
	}
	return periods
}
