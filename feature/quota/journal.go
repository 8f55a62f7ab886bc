package quota

import (
	"slices"
	"time"

	"github.com/palisade/palisade/internal/objects/shared"
)

// The values of journalEntry.Event.
const (
	eventBegin, eventTerms, eventPurchase, eventReset = "begin", "terms", "purchase", "reset"
	eventInherit, eventAdopt, eventHandOver           = "inherit", "adopt", "hand_over"
	eventQuestioned, eventConfirmed                   = "questioned", "confirmed"
	eventSold, eventRemoved, eventReplaced            = "sold", "removed", "replaced"
)

// journalEntry is one change in the history of a quota. Entries are only ever appended.
type journalEntry struct {
	At       time.Time        `json:"at"`
	Event    string           `json:"event" doc:"begin, terms, purchase, reset, inherit, adopt, hand_over, sold, removed, replaced, questioned or confirmed"`
	Account  string           `json:"account,omitempty"`
	Name     string           `json:"name,omitempty" doc:"Of the VM"`
	Since    time.Time        `json:"since,omitzero" doc:"From when the change counts for bills"`
	Terms    *quotaTerms      `json:"terms,omitempty"`
	Purchase *shared.Addition `json:"purchase,omitempty"`
	Sources  []trafficSource  `json:"sources,omitempty" nullable:"false" doc:"The traffic that the quota takes on"`
	GoneAt   time.Time        `json:"gone_at,omitzero" doc:"When the VM was deleted from its hypervisor"`
}

// trafficSource selects rows of the ledger.
type trafficSource struct {
	VM    string    `json:"vm"`
	Owner string    `json:"owner,omitempty" doc:"At the time of the traffic"`
	From  time.Time `json:"from,omitzero"`
	Until time.Time `json:"until,omitzero" doc:"Inclusive; missing if there is no end"`

	added time.Time // if several contracts have a source for a row, the oldest source wins
}

func (s *trafficSource) has(k rowKey) bool {
	return s.VM == k.VM && s.Owner == k.Owner && !k.from().Before(s.From) && (s.Until.IsZero() || !k.from().After(s.Until))
}

// contract is a quota as one owner had it. Once it has ended, later terms and resets do not reach it.
type contract struct {
	schedule
	journal      *journal
	owner, name  string
	since, until time.Time // bound its periods; until is zero while it lasts
	began, ended time.Time // when the owner got and lost the quota. Periods outside of this time have a line only if they have traffic
	countsFrom   time.Time // since, or later if the VM's earlier traffic was on a line that had ended
	sources      []trafficSource
	questioned   time.Time // since when the VM may be another customer's, see fsm.Predecessor; else zero
}

func (c *contract) covers(t time.Time) bool {
	return !t.Before(c.since) && (c.until.IsZero() || t.Before(c.until))
}

// periodAt returns the period of a time, and its terms. Times before the contract give its first period.
func (c *contract) periodAt(t time.Time) (period, quotaTerms) {
	p, terms := c.at(later(t, c.since))
	return p.within(c.since, c.until), terms
}

func (c *contract) startAt(t time.Time) time.Time {
	p, _ := c.periodAt(t)
	return p.start
}

// purchases returns what an account has bought in a period. What was bought while the VM had no owner counts for the next owners.
func (c *contract) purchases(p period, account string) (all []shared.Addition) {
	for _, a := range c.journal.purchases {
		inherited := a.Owner == "" && (c.ended.IsZero() || !a.At.After(c.ended))
		if p.has(a.At) && (a.Owner == account || inherited) {
			all = append(all, a)
		}
	}
	return all
}

// journal is the history of the quota with one id, and the contracts that follow from it.
type journal struct {
	id      string
	entries []journalEntry
	stored  int // how many of the entries are in the replicated state

	contracts []*contract // the oldest first
	purchases []shared.Addition
	inherited []string // the VMs whose traffic it has taken on
	// adopted is the quota as it was when its history began. It bills the owners before that time, whose own terms are not known. Its owner
	// is the VM's first one.
	adopted *contract
}

// current returns the contract that has not ended, or nil.
func (j *journal) current() *contract {
	if n := len(j.contracts); n > 0 && j.contracts[n-1].until.IsZero() {
		return j.contracts[n-1]
	}
	return nil
}

// latestOf returns the last contract of an owner, or nil.
func (j *journal) latestOf(owner string) *contract {
	for _, c := range slices.Backward(j.contracts) {
		if c.owner == owner {
			return c
		}
	}
	return nil
}

// contractAt returns the contract of an owner that covers a time, or nil.
func (j *journal) contractAt(owner string, t time.Time) *contract {
	for _, c := range j.contracts {
		if c.owner == owner && c.covers(t) {
			return c
		}
	}
	return nil
}

// periodWithoutQuota returns the calendar month of a time, less the parts in which an owner had a contract.
func (j *journal) periodWithoutQuota(owner string, t time.Time) period {
	p, _ := (&schedule{}).at(t)
	for _, c := range j.contracts {
		switch {
		case c.owner != owner:
		case c.countsFrom.After(t):
			p = p.within(time.Time{}, c.countsFrom)
		case !c.until.After(t):
			p = p.within(later(c.until, c.countsFrom), time.Time{})
		}
	}
	return p
}

// append adds an entry, and applies it to the contracts. Events of later releases are kept, and change nothing.
func (j *journal) append(e journalEntry) {
	e.At, e.Since = e.At.UTC(), e.Since.UTC()
	j.entries = append(j.entries, e)
	switch {
	case e.Event == eventBegin && e.Terms != nil:
		c := &contract{
			schedule: schedule{terms: *e.Terms}, journal: j, owner: e.Account, name: e.Name, since: e.Since, began: e.At, countsFrom: e.Since,
		}
		if len(e.Sources) > 0 {
			c.countsFrom = e.Sources[0].From
		}
		c.addSources(&e)
		j.contracts = append(j.contracts, c)
	case e.Event == eventPurchase && e.Purchase != nil:
		j.purchases = append(j.purchases, *e.Purchase)
	case e.Event == eventHandOver:
		if c := j.latestOf(e.Account); c != nil {
			c.until = e.Since
		}
	case j.current() != nil:
		j.current().apply(&e)
	}
}

func (c *contract) apply(e *journalEntry) {
	switch e.Event {
	case eventTerms:
		if e.Since.After(later(c.since, c.termsSince())) {
			c.past = append(c.past, pastTerms{c.terms, e.Since})
		}
		if e.Terms != nil {
			c.terms = *e.Terms
		}
	case eventReset:
		c.resets = append(c.resets, e.Since)
	case eventInherit:
		c.since = earlier(c.since, e.Since)
		c.addSources(e)
	case eventQuestioned:
		c.questioned = e.Since
	case eventConfirmed:
		c.questioned = time.Time{}
		c.addSources(e)
	case eventAdopt:
		if !c.since.IsZero() { // releases before format 8 did not store when a quota was set
			c.began = c.since
		}
		p, _ := c.periodAt(e.At)
		adopted := *c
		adopted.owner, adopted.until, adopted.ended = e.Account, p.end, e.At
		c.journal.adopted = &adopted
	case eventSold, eventRemoved, eventReplaced:
		c.until, c.ended = e.Since, e.At
		if !e.GoneAt.IsZero() {
			c.ended = e.GoneAt
		}
	}
}

func (c *contract) addSources(e *journalEntry) {
	for _, s := range e.Sources {
		s.added = e.At
		c.sources = append(c.sources, s)
		if !slices.Contains(c.journal.inherited, s.VM) {
			c.journal.inherited = append(c.journal.inherited, s.VM)
		}
	}
}

// lastEnd returns when a contract last ended, up to a time.
func (j *journal) lastEnd(now time.Time) (at time.Time) {
	for _, c := range j.contracts {
		for _, t := range []time.Time{c.ended, c.until} {
			if !t.After(now) {
				at = later(at, t)
			}
		}
	}
	return at
}
