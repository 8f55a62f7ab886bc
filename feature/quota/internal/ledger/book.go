package ledger

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/fsm"
)

// detectTime is longer than it takes until the detector has published a second of an attack.
const detectTime = 3 * time.Second

// Take books the difference between the kernel's counters and the last readings. It reports whether a new row begins.
func (l *Ledger) Take(counters map[string]map[Class]uint64, view *fsm.View, now time.Time) (newRow bool) {
	l.Open.UniqueNames = true
	l.endFutureGaps(now)
	onlyAttacks := state.WaiverOf(view).Waive == state.WaiveAttacks
	waiting := map[state.RowKey]Unbooked{} // the NICs of a VM are added up, because attacks are measured by VM
	for element, r := range l.Open.Readings {
		more := map[Class]uint64{}
		for c, bytes := range counters[element] {
			if bytes > r.Bytes[c] {
				more[c] = bytes - r.Bytes[c]
			} else if bytes < r.Bytes[c] { // it may have come back with a saved ruleset, and then its bytes are booked already
				l.MarkGap(r.Row, r.At, now, "the counters were set back after "+r.At.UTC().Format(time.RFC3339))
			}
		}
		if len(more) > 0 {
			l.Open.BookedUntil[r.Row.VM] = now.UTC()
		}
		next := l.rows.RowOf(view, r.Row.VM, now)
		if len(more) > 0 && r.missedSale(next, now) {
			l.waive(r.Row, bill.Traffic{In: more[GotTCP] + more[GotOther] + more[Unrequested], Out: more[Sent] + more[Replies]})
			l.MarkGap(r.Row, r.At, now, "it changed hands while the agent did not run, so its traffic in that time is waived")
			clear(more)
		} else if len(more) > 0 && now.Sub(r.At) > SlotTime {
			if start := periodStart(view, next, now); start.After(r.At) {
				l.MarkGap(next, start, now, "the agent did not run when the period began, so its first traffic is in an earlier period")
			}
		}
		if more[Sent] > 0 {
			l.Add(r.Row, bill.Traffic{Out: more[Sent]}, r.At, now)
			delete(more, Sent)
		}
		if more[Unrequested] > 0 && onlyAttacks {
			more[undecided], more[Unrequested] = more[Unrequested], 0
		} else if more[Unrequested] > 0 {
			l.waive(r.Row, bill.Traffic{In: more[Unrequested]})
		}
		if len(more) > 0 {
			for c, bytes := range waiting[r.Row].Bytes {
				more[c] += bytes
			}
			waiting[r.Row] = Unbooked{Row: r.Row, From: r.At, Until: now, Bytes: more}
		}
		newRow = newRow || next != r.Row
		r.Bytes, r.At, r.Row = counters[element], now, next
	}
	l.Open.Unbooked = slices.AppendSeq(l.Open.Unbooked, maps.Values(waiting))
	l.BookDue(func(u *Unbooked) bool { return now.Sub(u.Until).Abs() >= detectTime })
	return newRow
}

// missedSale reports whether the traffic since a reading is that of two owners, and can't be split. A restart of the agent is too short to
// matter.
func (r *Reading) missedSale(next state.RowKey, now time.Time) bool {
	return r.Row.Owner != "" && next.Owner != "" && next.Owner != r.Row.Owner && now.Sub(r.At) > SlotTime
}

// periodStart returns when the latest of the periods began in which a row's traffic is billed now.
func periodStart(view *fsm.View, key state.RowKey, now time.Time) (start time.Time) {
	for _, q := range state.QuotasOf(view, key.VM, key.Owner) {
		start = bill.Later(start, q.PeriodAt(now).Start)
	}
	return cmp.Or(start, (&state.QuotaTerms{}).CycleAt(now).Start)
}

// BookDue books the waiting traffic that is due. Each byte is either billed or waived.
func (l *Ledger) BookDue(isDue func(*Unbooked) bool) {
	for i := range l.Open.Unbooked {
		u := &l.Open.Unbooked[i]
		if bytes := u.Bytes[undecided]; bytes > 0 && l.Attacks.overlaps(u) {
			l.waive(u.Row, bill.Traffic{In: bytes})
			u.Bytes[Unrequested], u.Bytes[undecided] = bytes, 0
		}
		l.Attacks.deductUnrequested(u)
	}
	l.Open.Unbooked = slices.DeleteFunc(l.Open.Unbooked, func(u Unbooked) bool {
		if !isDue(&u) {
			return false
		}
		waived := l.Attacks.claim(&u)
		l.waive(u.Row, waived)
		billed := bill.Traffic{In: u.Bytes[GotTCP] + u.Bytes[GotOther] + u.Bytes[undecided] - waived.In, Out: u.Bytes[Replies] - waived.Out}
		if billed != (bill.Traffic{}) {
			l.Add(u.Row, billed, u.From, u.Until)
		}
		return true
	})
}
