package quota

import (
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
		next := rowOf(view, r.Row.VM, now)
		newRow = newRow || next != r.Row
		r.Bytes, r.At, r.Row = counters[element], now, next
	}
	l.open.Unbooked = slices.AppendSeq(l.open.Unbooked, maps.Values(waiting))
	l.bookDue(func(u *unbooked) bool { return now.Sub(u.Until).Abs() >= detectTime })
	return newRow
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
