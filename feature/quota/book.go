package quota

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
)

// detectTime is longer than it takes until the detector has published a second of an attack.
const detectTime = 3 * time.Second

// take books the difference between the kernel's counters and the last readings. It reports whether a new row begins.
func (l *ledger) take(counters map[string]map[class]uint64, view *fsm.View, now time.Time) (newRow bool) {
	l.open.UniqueNames = view.Format() >= durableFormat
	waiting := map[rowKey]unbooked{} // the NICs of a VM are added up, because attacks are measured by VM
	for element, r := range l.open.Readings {
		more := map[class]uint64{}
		for c, bytes := range counters[element] {
			if bytes > r.Bytes[c] {
				more[c] = bytes - r.Bytes[c]
			} else if bytes < r.Bytes[c] { // it may have come back with a saved ruleset, and then its bytes are booked already
				l.markGap(r.Row, r.At, now, "the counters were set back after "+r.At.UTC().Format(time.RFC3339))
			}
		}
		if len(more) > 0 {
			l.open.BookedUntil[r.Row.VM] = now.UTC()
		}
		next := rowOf(view, r.Row.VM, now)
		if len(more) > 0 && r.missedSale(next, now) {
			l.waive(r.Row, traffic{In: more[gotTCP] + more[gotOther] + more[unrequested], Out: more[sent] + more[replies]})
			l.markGap(r.Row, r.At, now, "it changed hands while the agent did not run, so its traffic in that time is waived")
			clear(more)
		} else if len(more) > 0 && now.Sub(r.At) > slotTime {
			if start := periodStart(view, next, now); start.After(r.At) {
				l.markGap(next, start, now, "the agent did not run when the period began, so its first traffic is in an earlier period")
			}
		}
		if more[sent] > 0 {
			l.add(r.Row, traffic{Out: more[sent]}, r.At, now)
			delete(more, sent)
		}
		if more[unrequested] > 0 {
			l.waive(r.Row, traffic{In: more[unrequested]})
		}
		if len(more) > 0 {
			for c, bytes := range waiting[r.Row].Bytes {
				more[c] += bytes
			}
			waiting[r.Row] = unbooked{Row: r.Row, From: r.At, Until: now, Bytes: more}
		}
		newRow = newRow || next != r.Row
		r.Bytes, r.At, r.Row = counters[element], now, next
	}
	l.open.Unbooked = slices.AppendSeq(l.open.Unbooked, maps.Values(waiting))
	l.bookDue(func(u *unbooked) bool { return now.Sub(u.Until).Abs() >= detectTime })
	return newRow
}

// missedSale reports whether the traffic since a reading is that of two owners, and can't be split. A restart of the agent is too short to
// matter.
func (r *reading) missedSale(next rowKey, now time.Time) bool {
	return r.Row.Owner != "" && next.Owner != "" && next.Owner != r.Row.Owner && now.Sub(r.At) > slotTime
}

// periodStart returns when the latest of the periods began in which a row's traffic is billed now.
func periodStart(view *fsm.View, key rowKey, now time.Time) (start time.Time) {
	for _, q := range quotasOf(view, key.VM, key.Owner) {
		start = later(start, q.periodAt(now).start)
	}
	return cmp.Or(start, (&quotaTerms{}).cycleAt(now).start)
}

// bookDue books the waiting traffic that is due. Each byte is either billed or waived.
func (l *ledger) bookDue(isDue func(*unbooked) bool) {
	for i := range l.open.Unbooked {
		l.attacks.deductUnrequested(&l.open.Unbooked[i])
	}
	l.open.Unbooked = slices.DeleteFunc(l.open.Unbooked, func(u unbooked) bool {
		if !isDue(&u) {
			return false
		}
		waived := l.attacks.claim(&u)
		l.waive(u.Row, waived)
		billed := traffic{In: u.Bytes[gotTCP] + u.Bytes[gotOther] - waived.In, Out: u.Bytes[replies] - waived.Out}
		if billed != (traffic{}) {
			l.add(u.Row, billed, u.From, u.Until)
		}
		return true
	})
}
