package state

import (
	"slices"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/internal/state/objects"
)

// adopt begins the history of a quota that was set before format 10, from the past terms, resets and purchases in the quota itself.
func (js *Journals) adopt(j *Journal, q *Quota, at time.Time) {
	e := JournalEntry{At: at, Event: eventBegin, Account: q.Owner, Name: q.Name}
	for _, past := range append(slices.Clone(q.Past), pastTerms{QuotaTerms: q.QuotaTerms}) {
		if past.Bytes > 0 || past.Until.IsZero() {
			e.Terms = &past.QuotaTerms
			if e.Event == eventBegin && q.VM != "" {
				e.Sources = []TrafficSource{{VM: q.VM, Owner: q.Owner, From: e.Since.UTC()}}
			}
			j.append(e)
			e = JournalEntry{At: at, Event: eventTerms, Account: q.Owner}
		}
		e.Since = past.Until
	}
	for _, reset := range q.Resets {
		j.append(JournalEntry{At: at, Event: eventReset, Account: q.Owner, Since: reset})
	}
	since, first := j.current().Since, ""
	var sources []TrafficSource
	for i, vm := range q.VMs {
		if vm != q.VM && !IsGone(js.View, vm) && js.UpToDate(objects.OfVM+vm).latestOf(q.Owner) != nil {
			continue // its id belongs to another VM of the same owner by now
		}
		sources = append(sources, TrafficSource{VM: vm, Owner: q.Owner})
		owner := q.OwnerOf(RowKey{VM: vm}, js.firstOwner(vm, since))
		if owner == q.Owner {
			sources = append(sources, TrafficSource{VM: vm, Until: js.firstOwnedAt(vm, at)})
		} else if i == 0 {
			first = owner
		}
	}
	j.takeOn(sourcesBetween(sources, since, at), since, at)
	j.append(JournalEntry{At: at, Event: eventAdopt, Account: first})
}

// firstOwnedAt returns a time by which a VM had got its first owner.
func (js *Journals) firstOwnedAt(vm string, now time.Time) time.Time {
	for _, p := range js.Tenancy.Read(js.View).Periods(vm) {
		if p.Owner != "" {
			return bill.Earlier(p.At.Add(time.Hour), now).UTC() // the history of owners dates the first one back by up to an hour
		}
	}
	return now.UTC()
}
