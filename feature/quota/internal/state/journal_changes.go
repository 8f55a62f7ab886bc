package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// This file turns changes of quotas and owners into journal entries. No entry moves traffic out of a period that has ended.

const (
	// requestTime is longer than a change takes from the API to the log. A period may end in between.
	requestTime = time.Minute
	// sourcesPerEntry keeps an entry within the size of an object.
	sourcesPerEntry = 8
)

// follow appends what a journal lacks to describe a quota as it is at a time.
func (js *Journals) follow(q *Quota, at time.Time) {
	j := js.Recorded(q.ID)
	hasHistory := func(vm string) bool { return len(js.Recorded(objects.OfVM+vm).Entries) > 0 }
	switch {
	case j.current() != nil:
		js.followOwner(j, q.Owner, at)
	case js.superseded(q):
		return
	case !q.Journaled && len(j.Entries) == 0 && !slices.ContainsFunc(q.VMs, hasHistory):
		js.adopt(j, q, at)
	default:
		js.begin(j, JournalEntry{At: at, Account: q.Owner, Name: q.Name, Since: q.PeriodAt(at).Start, Terms: new(q.QuotaTerms)})
	}
	c := j.current()
	running := c.StartAt(at.Add(-requestTime))
	for _, reset := range q.Resets {
		if reset.After(running) && !slices.ContainsFunc(c.resets, reset.Equal) {
			j.append(JournalEntry{At: at, Event: eventReset, Account: c.Owner, Since: reset})
		}
	}
	if since := bill.Later(running, q.schedule().termsSince()); c.terms != q.QuotaTerms || since.After(bill.Later(running, c.termsSince())) {
		j.append(JournalEntry{At: at, Event: eventTerms, Account: c.Owner, Since: since, Terms: new(q.QuotaTerms)})
	}
	for _, vm := range slices.Backward(q.VMs) {
		if vm == q.VM {
			continue
		}
		old := js.Recorded(objects.OfVM + vm)
		replacedAgain := old.current() != nil && shared.LastReplacement(js.View, vm) == q.VM // hypervisors reuse ids
		if replacedAgain || !slices.Contains(j.Inherited, vm) {
			js.inherit(q, old, at)
		}
	}
	js.followPurchases(j, q, at)
}

// superseded reports whether a quota is only left over from a VM that was reinstalled.
func (js *Journals) superseded(q *Quota) bool {
	j := js.Recorded(q.ID)
	handedOver := len(j.Entries) > 0 && j.Entries[len(j.Entries)-1].Event == eventReplaced
	return q.VM != "" && IsGone(js.View, q.VM) && (handedOver || q.replaced(js.View))
}

// followOwner records a sale. The seller keeps the running period with its terms, and the buyer begins with the same ones.
func (js *Journals) followOwner(j *Journal, owner string, at time.Time) {
	if c := j.current(); c != nil && c.Owner != owner {
		p, _ := c.PeriodAt(at)
		js.end(j, eventSold, at, p.End)
		js.begin(j, JournalEntry{At: at, Account: owner, Name: c.Name, Since: p.Start, Terms: new(c.terms)})
	}
}

// followQuestion records the time in which a VM's traffic is booked without an owner, because it may be another customer's VM. If it was
// the same customer after all, the contract takes that traffic on.
func (js *Journals) followQuestion(vm *fsm.VM, at time.Time) {
	j := js.Recorded(objects.OfVM + vm.ID)
	c, open := j.current(), vm.ConfirmedOwner() != vm.Owner
	switch {
	case c == nil:
	case open && c.questioned.IsZero():
		j.append(JournalEntry{At: at, Event: eventQuestioned, Account: c.Owner, Since: bill.Earlier(vm.Predecessor.Since, at)})
	case !open && !c.questioned.IsZero():
		from := bill.Later(bill.Later(c.questioned, c.StartAt(at)), js.UnbilledSince(j, "", at))
		j.append(JournalEntry{At: at, Event: eventConfirmed, Account: c.Owner, Sources: sourcesBetween([]TrafficSource{{VM: vm.ID}}, from, at)})
	}
}

func (js *Journals) followPurchases(j *Journal, q *Quota, at time.Time) {
	unmatched := slices.Clone(j.Purchases) // two purchases can be equal
	for _, a := range q.Additions {
		same := shared.Addition(a).Equal
		billedBefore := func(vm string) bool {
			return a.At.Before(j.current().StartAt(at)) && slices.ContainsFunc(js.Recorded(objects.OfVM+vm).Purchases, same) && vm != q.VM
		}
		if i := slices.IndexFunc(unmatched, same); i >= 0 {
			unmatched = slices.Delete(unmatched, i, i+1)
		} else if !slices.ContainsFunc(q.VMs, billedBefore) {
			j.append(JournalEntry{At: at, Event: eventPurchase, Account: a.Owner, Purchase: new(shared.Addition(a))})
		}
	}
}

// end ends the current contract, if there is one. Its last period lasts until a time.
func (js *Journals) end(j *Journal, event string, at, until time.Time) {
	vm, _ := js.View.VM(VMOf(j.ID))
	j.end(JournalEntry{At: at, Event: event, Since: until}, vm)
}

func (j *Journal) end(e JournalEntry, vm *fsm.VM) {
	c := j.current()
	if c == nil {
		return
	}
	e.Account, e.Since = c.Owner, bill.Later(e.Since, c.Since)
	if vm != nil && vm.GoneAt.Before(e.At) {
		e.GoneAt = vm.GoneAt
	}
	j.append(e)
}

// billedUntil returns the end of an owner's last period under a quota that is over at a time; zero if there was none.
func (j *Journal) billedUntil(owner string, at time.Time) time.Time {
	switch c := j.latestOf(owner); {
	case c == nil:
		return time.Time{}
	case c.Covers(at):
		return c.StartAt(at)
	default:
		return c.Until
	}
}

// UnbilledSince returns a time from which none of an owner's traffic is on a line that has ended. A new quota may count from there.
func (js *Journals) UnbilledSince(j *Journal, owner string, at time.Time) time.Time {
	since := bill.Later(j.PeriodWithoutQuota(owner, at).Start, j.billedUntil(owner, at))
	if account := js.Recorded(AccountID(owner)).latestOf(owner); account != nil { // the account's line without a quota ended there
		since = bill.Later(since, account.Since)
	}
	if VMOf(j.ID) != "" {
		return since
	}
	for _, id := range js.IDs(owner) { // an ended line of a VM can no longer say that its traffic is also on the account's
		for _, c := range js.Recorded(id).Contracts {
			ended := c.Until
			if c.Covers(at) {
				ended = c.StartAt(at)
			}
			if c.Owner == owner && ended.After(c.Since) {
				since = bill.Later(since, ended)
			}
		}
	}
	return since
}

// ReusedAt returns when a VM without an owner got the id of an earlier VM, or zero. Only that time keeps the traffic of the two apart.
func (js *Journals) ReusedAt(id string) time.Time {
	vm, known := js.View.VM(id)
	if !known || vm.Owner != "" {
		return time.Time{}
	}
	var since time.Time
	if vm.Predecessor != nil {
		since = vm.Predecessor.Since
	}
	for _, p := range js.Tenancy.Read(js.View).Periods(id) {
		if p.Life < vm.Life {
			since = bill.Later(since, cmp.Or(p.Until, js.now)) // the history follows a moment later
		}
	}
	return since.UTC().Truncate(time.Millisecond)
}

// isFirstOwner reports whether a VM's traffic without an owner, from a time on, counts for an account.
func (js *Journals) isFirstOwner(vm, account string, from time.Time) bool {
	ofAnother := func(c *Contract) bool { return c.Owner != "" && (c.Owner != account || !c.Until.IsZero()) }
	return account != "" && js.firstOwner(vm, from) == account && !slices.ContainsFunc(js.Recorded(objects.OfVM+vm).Contracts, ofAnother)
}

func (js *Journals) firstOwner(vm string, from time.Time) string {
	return FirstOwner(js.View, js.Tenancy.Read(js.View).Periods(vm), RowKey{VM: vm, From: from.UnixMilli()})
}

// unbilled returns sources for the traffic of a VM that an entry's account has had since the entry's Since. The account's own is first.
func (js *Journals) unbilled(vm string, e *JournalEntry) []TrafficSource {
	from := func(owner string) time.Time {
		return bill.Later(e.Since, js.UnbilledSince(js.Recorded(objects.OfVM+vm), owner, e.At)).UTC()
	}
	sources := []TrafficSource{{VM: vm, Owner: e.Account, From: from(e.Account)}}
	if js.isFirstOwner(vm, e.Account, e.Since) {
		sources = append(sources, TrafficSource{VM: vm, From: from(""), Until: e.At.UTC()})
	}
	return sources
}

// begin begins a contract. It continues the running period of the same owner, or of a VM that had no owner yet.
func (js *Journals) begin(j *Journal, e JournalEntry) {
	e.Event, e.Since = eventBegin, bill.Later(e.Since, j.billedUntil(e.Account, e.At))
	vm := VMOf(j.ID)
	if vm == "" {
		e.Since = bill.Later(e.Since, js.UnbilledSince(j, e.Account, e.At))
		j.append(e)
		return
	}
	e.Sources = js.unbilled(vm, &e)
	var continued []TrafficSource
	for _, s := range e.Sources {
		if c := j.latestOf(s.Owner); c != nil && c.Covers(e.At) {
			cut := bill.Later(e.Since, c.StartAt(e.At))
			continued = append(continued, sourcesBetween(c.Sources, cut, e.At)...)
			j.append(JournalEntry{At: e.At, Event: eventHandOver, Account: c.Owner, Since: cut})
		}
	}
	j.append(e)
	j.takeOn(continued, e.Since, e.At)
}

// takeOn gives the current contract those of the sources that add something to it.
func (j *Journal) takeOn(sources []TrafficSource, since, at time.Time) {
	c := j.current()
	all := slices.Clone(c.Sources)
	for _, s := range sources {
		includes := func(o TrafficSource) bool {
			return o.Has(RowKey{s.VM, s.Owner, s.From.UnixMilli()}) && o.Has(RowKey{s.VM, s.Owner, s.Until.UnixMilli()})
		}
		if !slices.ContainsFunc(all, includes) {
			all = append(all, s)
		}
	}
	for some := range slices.Chunk(all[len(c.Sources):], sourcesPerEntry) {
		j.append(JournalEntry{At: at, Event: eventInherit, Account: c.Owner, Since: since, Sources: some})
	}
}

func sourcesBetween(sources []TrafficSource, from, until time.Time) (cut []TrafficSource) {
	for _, s := range sources {
		s.From = bill.Later(s.From, from).UTC()
		if s.Until.IsZero() {
			s.Until = bill.Later(until, s.From).UTC()
		}
		if !s.Until.Before(s.From) {
			cut = append(cut, s)
		}
	}
	return cut
}

// inherit moves the running period of a replaced VM to the quota of its successor. Ended periods stay with the replaced VM.
func (js *Journals) inherit(q *Quota, old *Journal, at time.Time) {
	j, vm := js.Recorded(q.ID), VMOf(old.ID)
	c, before := j.current(), old.current()
	since := c.StartAt(at)
	if !IsGone(js.View, vm) { // its id belongs to another VM by now
		j.Inherited = append(j.Inherited, vm)
		return
	}
	sources := js.unbilled(vm, &JournalEntry{At: at, Account: c.Owner, Since: since})
	if before != nil {
		running, _ := before.PeriodAt(at)
		until := running.End
		if before.Owner == c.Owner {
			hasLine := func(ended *Contract) bool { return ended.Until.After(ended.Since) }
			if since.Equal(c.Since) && !slices.ContainsFunc(j.Contracts, hasLine) { // its own quota was set within the period that it continues
				since = bill.Earlier(since, bill.Later(q.PeriodAt(at).Start, running.Start))
			}
			until = bill.Later(since, running.Start)
			sources = append(sourcesBetween(before.Sources, until, at), sources...)
		}
		js.end(old, eventReplaced, at, until)
	}
	j.takeOn(sourcesBetween(sources, since, at), since, at)
}
