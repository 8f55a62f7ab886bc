package state

import (
	"slices"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// The values of JournalEntry.Event.
const (
	eventBegin, eventTerms, eventPurchase, eventReset = "begin", "terms", "purchase", "reset"
	eventInherit, eventAdopt, eventHandOver           = "inherit", "adopt", "hand_over"
	eventQuestioned, eventConfirmed                   = "questioned", "confirmed"
	eventSold                                         = "sold"
	EventRemoved                                      = "removed"
	eventReplaced                                     = "replaced"
)

// JournalEntry is one change in the history of a quota. Entries are only ever appended.
type JournalEntry struct {
	At       time.Time        `json:"at"`
	Event    string           `json:"event" doc:"begin, terms, purchase, reset, inherit, adopt, hand_over, sold, removed, replaced, questioned or confirmed"`
	Account  string           `json:"account,omitempty"`
	Name     string           `json:"name,omitempty" doc:"Of the VM"`
	Since    time.Time        `json:"since,omitzero" doc:"From when the change counts for bills"`
	Terms    *QuotaTerms      `json:"terms,omitempty"`
	Purchase *shared.Addition `json:"purchase,omitempty"`
	Sources  []TrafficSource  `json:"sources,omitempty" nullable:"false" doc:"The traffic that the quota takes on"`
	GoneAt   time.Time        `json:"gone_at,omitzero" doc:"When the VM was deleted from its hypervisor"`
}

// TrafficSource selects rows of the ledger.
type TrafficSource struct {
	VM    string    `json:"vm"`
	Owner string    `json:"owner,omitempty" doc:"At the time of the traffic"`
	From  time.Time `json:"from,omitzero"`
	Until time.Time `json:"until,omitzero" doc:"Inclusive; missing if there is no end"`

	Added time.Time `json:"-"` // if several contracts have a source for a row, the oldest source wins
}

// Has reports whether the source selects a row.
func (s *TrafficSource) Has(k RowKey) bool {
	return s.VM == k.VM && s.Owner == k.Owner && !k.Start().Before(s.From) && (s.Until.IsZero() || !k.Start().After(s.Until))
}

// Contract is a quota as one owner had it. Once it has ended, later terms and resets do not reach it.
type Contract struct {
	schedule
	Journal      *Journal
	Owner, Name  string
	Since, Until time.Time // bound its periods; until is zero while it lasts
	Began, Ended time.Time // when the owner got and lost the quota. Periods outside of this time have a line only if they have traffic
	countsFrom   time.Time // since, or later if the VM's earlier traffic was on a line that had ended
	Sources      []TrafficSource
	questioned   time.Time // since when the VM may be another customer's, see fsm.Predecessor; else zero
}

// Covers reports whether a time is in one of the contract's periods.
func (c *Contract) Covers(t time.Time) bool {
	return !t.Before(c.Since) && (c.Until.IsZero() || t.Before(c.Until))
}

// PeriodAt returns the period of a time, and its terms. Times before the contract give its first period.
func (c *Contract) PeriodAt(t time.Time) (bill.Period, QuotaTerms) {
	p, terms := c.at(bill.Later(t, c.Since))
	return p.Within(c.Since, c.Until), terms
}

// StartAt returns the start of the period that a time is in.
func (c *Contract) StartAt(t time.Time) time.Time {
	p, _ := c.PeriodAt(t)
	return p.Start
}

// Purchases returns what an account has bought in a period. What was bought while the VM had no owner counts for the next owners.
func (c *Contract) Purchases(p bill.Period, account string) (all []shared.Addition) {
	for _, a := range c.Journal.Purchases {
		inherited := a.Owner == "" && (c.Ended.IsZero() || !a.At.After(c.Ended))
		if p.Has(a.At) && (a.Owner == account || inherited) {
			all = append(all, a)
		}
	}
	return all
}

// Journal is the history of the quota with one id, and the contracts that follow from it.
type Journal struct {
	ID      string
	Entries []JournalEntry
	Stored  int // how many of the entries are in the replicated state

	Contracts []*Contract // the oldest first
	Purchases []shared.Addition
	Inherited []string // the VMs whose traffic it has taken on
	// Adopted is the quota as it was when its history began. It bills the owners before that time, whose own terms are not known. Its owner
	// is the VM's first one.
	Adopted *Contract
}

// current returns the contract that has not ended, or nil.
func (j *Journal) current() *Contract {
	if n := len(j.Contracts); n > 0 && j.Contracts[n-1].Until.IsZero() {
		return j.Contracts[n-1]
	}
	return nil
}

// latestOf returns the last contract of an owner, or nil.
func (j *Journal) latestOf(owner string) *Contract {
	for _, c := range slices.Backward(j.Contracts) {
		if c.Owner == owner {
			return c
		}
	}
	return nil
}

// ContractAt returns the contract of an owner that covers a time, or nil.
func (j *Journal) ContractAt(owner string, t time.Time) *Contract {
	for _, c := range j.Contracts {
		if c.Owner == owner && c.Covers(t) {
			return c
		}
	}
	return nil
}

// PeriodWithoutQuota returns the calendar month of a time, less the parts in which an owner had a contract.
func (j *Journal) PeriodWithoutQuota(owner string, t time.Time) bill.Period {
	p, _ := (&schedule{}).at(t)
	for _, c := range j.Contracts {
		switch {
		case c.Owner != owner:
		case c.countsFrom.After(t):
			p = p.Within(time.Time{}, c.countsFrom)
		case !c.Until.After(t):
			p = p.Within(bill.Later(c.Until, c.countsFrom), time.Time{})
		}
	}
	return p
}

// append adds an entry, and applies it to the contracts. Events of later releases are kept, and change nothing.
func (j *Journal) append(e JournalEntry) {
	e.At, e.Since = e.At.UTC(), e.Since.UTC()
	j.Entries = append(j.Entries, e)
	switch {
	case e.Event == eventBegin && e.Terms != nil:
		c := &Contract{
			schedule: schedule{terms: *e.Terms}, Journal: j, Owner: e.Account, Name: e.Name, Since: e.Since, Began: e.At, countsFrom: e.Since,
		}
		if len(e.Sources) > 0 {
			c.countsFrom = e.Sources[0].From
		}
		c.addSources(&e)
		j.Contracts = append(j.Contracts, c)
	case e.Event == eventPurchase && e.Purchase != nil:
		j.Purchases = append(j.Purchases, *e.Purchase)
	case e.Event == eventHandOver:
		if c := j.latestOf(e.Account); c != nil {
			c.Until = e.Since
		}
	case j.current() != nil:
		j.current().apply(&e)
	}
}

func (c *Contract) apply(e *JournalEntry) {
	switch e.Event {
	case eventTerms:
		if e.Since.After(bill.Later(c.Since, c.termsSince())) {
			c.past = append(c.past, pastTerms{c.terms, e.Since})
		}
		if e.Terms != nil {
			c.terms = *e.Terms
		}
	case eventReset:
		c.resets = append(c.resets, e.Since)
	case eventInherit:
		c.Since = bill.Earlier(c.Since, e.Since)
		c.addSources(e)
	case eventQuestioned:
		c.questioned = e.Since
	case eventConfirmed:
		c.questioned = time.Time{}
		c.addSources(e)
	case eventAdopt:
		if !c.Since.IsZero() { // zero if the quota was stored before format 8
			c.Began = c.Since
		}
		p, _ := c.PeriodAt(e.At)
		adopted := *c
		adopted.Owner, adopted.Until, adopted.Ended = e.Account, p.End, e.At
		c.Journal.Adopted = &adopted
	case eventSold, EventRemoved, eventReplaced:
		c.Until, c.Ended = e.Since, e.At
		if !e.GoneAt.IsZero() {
			c.Ended = e.GoneAt
		}
	}
}

func (c *Contract) addSources(e *JournalEntry) {
	for _, s := range e.Sources {
		s.Added = e.At
		c.Sources = append(c.Sources, s)
		if !slices.Contains(c.Journal.Inherited, s.VM) {
			c.Journal.Inherited = append(c.Journal.Inherited, s.VM)
		}
	}
}

// lastEnd returns when a contract last ended, up to a time.
func (j *Journal) lastEnd(now time.Time) (at time.Time) {
	for _, c := range j.Contracts {
		for _, t := range []time.Time{c.Ended, c.Until} {
			if !t.After(now) {
				at = bill.Later(at, t)
			}
		}
	}
	return at
}
