package quota

import (
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/incident"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/objects/shared"
)

// detectTime is longer than it takes until an attack is an incident.
const detectTime = 3 * time.Second

// rowOf returns the row for the traffic that a VM has from now on.
func rowOf(view *fsm.View, id string, now time.Time) rowKey {
	key, from := rowKey{VM: id}, now.UTC().Truncate(24*time.Hour)
	if vm, known := view.VM(id); known {
		key.Owner = vm.Owner
	}
	for _, q := range quotasOf(view, id, key.Owner) {
		year, month, day := now.In(q.location()).Date()
		from = slices.MaxFunc([]time.Time{from, midnight(year, month, day, q.location()), q.periodAt(now).start}, time.Time.Compare)
	}
	key.From = from.UnixMilli()
	return key
}

// take books the difference between the kernel's counters and the last readings. It reports whether a new row begins.
func (l *ledger) take(counters map[string]map[class]uint64, view *fsm.View, now time.Time) (newRow bool) {
	l.open.UniqueNames = view.Format() >= durableFormat
	for element, r := range l.open.Readings {
		more := map[class]uint64{}
		for c, bytes := range counters[element] {
			if bytes > r.Bytes[c] {
				more[c] = bytes - r.Bytes[c]
			} else if bytes < r.Bytes[c] { // it may have come back with a saved ruleset, and then its bytes are booked already
				l.row(r.Row).Gap = "the counters were set back after " + r.At.UTC().Format(time.RFC3339)
			}
		}
		if len(more) > 0 {
			l.open.BookedUntil[r.Row.VM] = now.UTC()
		}
		if more[sent] > 0 {
			l.add(r.Row, traffic{Out: more[sent]}, r.At, now)
			delete(more, sent)
		}
		if len(more) > 0 {
			l.open.Unbooked = append(l.open.Unbooked, unbooked{Row: r.Row, From: r.At, Until: now, Bytes: more})
		}
		next := rowOf(view, r.Row.VM, now)
		newRow = newRow || next != r.Row
		r.Bytes, r.At, r.Row = counters[element], now, next
	}
	l.bookWaiting(view, func(u *unbooked) bool { return now.Sub(u.Until).Abs() >= detectTime })
	return newRow
}

// bookWaiting books the waiting traffic that is due.
func (l *ledger) bookWaiting(view *fsm.View, isDue func(*unbooked) bool) {
	if len(l.open.Unbooked) == 0 {
		return
	}
	attacks := attacksSince(view, slices.MinFunc(l.open.Unbooked, func(a, b unbooked) int { return a.From.Compare(b.From) }).From)
	l.open.Unbooked = slices.DeleteFunc(l.open.Unbooked, func(u unbooked) bool {
		due := isDue(&u)
		if due {
			l.book(&u, view, attacks)
		}
		return due
	})
}

// attacksSince returns the attacks that had not ended at a time.
func attacksSince(view *fsm.View, t time.Time) (attacks []incident.Incident) {
	for o := range incident.Detected(view) {
		if i, ok := shared.Incidents.Decode(o); ok && !incident.KindOf(i.Kind).FromVM && (i.Ended == nil || i.Ended.After(t)) {
			attacks = append(attacks, i)
		}
	}
	return attacks
}

// book books traffic, but not the classes of packets that an attack at the same time can have caused.
func (l *ledger) book(u *unbooked, view *fsm.View, attacks []incident.Incident) {
	for i := range attacks {
		a := &attacks[i]
		if a.Began.After(u.Until.Add(detectTime)) || a.Ended != nil && a.Ended.Before(u.From) || !hits(view, a, u.Row.VM) {
			continue
		}
		delete(u.Bytes, gotOther)
		delete(u.Bytes, replies)
		if !slices.Contains([]string{"reflection", "icmp_flood", "udp_flood"}, a.Kind) {
			delete(u.Bytes, gotTCP)
		}
	}
	if len(u.Bytes) > 0 {
		l.add(u.Row, traffic{In: u.Bytes[gotTCP] + u.Bytes[gotOther], Out: u.Bytes[replies]}, u.From, u.Until)
	}
}

// hits reports whether an attack is on a VM, or on its network.
func hits(view *fsm.View, a *incident.Incident, id string) bool {
	network, err := netip.ParsePrefix(a.Network)
	vm, known := view.VM(id)
	return a.VM == id || err == nil && known && slices.ContainsFunc(vm.OwnAddresses(), network.Overlaps)
}
