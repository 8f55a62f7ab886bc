// Package listhistory records how the content of lists changes, in files of one node, and says which entries overlapped some addresses at
// which time. See feature/timeline/DESIGN.md.
package listhistory

import (
	"net/netip"
	"slices"
	"sort"
	"time"
)

// History has what is known about some addresses in one list.
type History struct {
	Spans []Span `json:"spans"` // in order; the content between two that do not touch is unknown
	// TooMany says that the time before the first span was left out, because the answer would be too large.
	TooMany bool `json:"too_many,omitempty"`
}

// Span is a time in which the same entries of a list overlapped the addresses.
type Span struct {
	From    time.Time      `json:"from"`
	Until   time.Time      `json:"until"`
	Entries []netip.Prefix `json:"entries,omitempty"` // sorted; never changed
	Actor   string         `json:"actor,omitempty"`   // who changed the list at From, if that is known
}

// Period is a stretch of time.
type Period struct{ From, Until time.Time }

// add appends a span. It replaces whatever the history says about the time from its beginning.
func (h *History) add(s Span) {
	for len(h.Spans) > 0 {
		last := &h.Spans[len(h.Spans)-1]
		switch {
		case s.From.After(last.Until):
		case !s.From.Before(last.From) && slices.Equal(last.Entries, s.Entries):
			last.Until = later(last.Until, s.Until)
			return
		case !s.From.After(last.From):
			h.Spans = h.Spans[:len(h.Spans)-1]
			continue
		default:
			last.Until = s.From
		}
		break
	}
	h.Spans = append(h.Spans, s)
}

// At returns the entries at a time. known is false if no span includes that time.
func (h *History) At(t time.Time) (entries []netip.Prefix, known bool) {
	i := sort.Search(len(h.Spans), func(i int) bool { return h.Spans[i].From.After(t) }) - 1
	if i < 0 || t.After(h.Spans[i].Until) {
		return nil, false
	}
	return h.Spans[i].Entries, true
}

// Gaps returns the parts of a period that no span includes, in order.
func (h *History) Gaps(p Period) (gaps []Period) {
	for _, s := range h.Spans {
		if end := earlier(s.From, p.Until); end.After(p.From) {
			gaps = append(gaps, Period{p.From, end})
		}
		p.From = later(p.From, s.Until)
	}
	if p.Until.After(p.From) {
		gaps = append(gaps, p)
	}
	return gaps
}

// Fill closes the gaps within a period as far as the history of another node can.
func (h *History) Fill(other *History, within Period) {
	all := slices.Clone(h.Spans)
	for _, gap := range h.Gaps(within) {
		for _, s := range other.Spans {
			if s.From.Before(gap.From) {
				s.From, s.Actor = gap.From, ""
			}
			if s.Until = earlier(s.Until, gap.Until); s.Until.After(s.From) {
				all = append(all, s)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b Span) int { return a.From.Compare(b.From) })
	h.Spans = nil
	for _, s := range all {
		h.add(s)
	}
}

// Kind says what a Change is.
type Kind string

// The kinds of changes.
const (
	Entered Kind = "entered"
	Left    Kind = "left"
	Had     Kind = "had" // the list had the addresses already when the period, or its known part, began
)

// Change says that addresses have entered or left a list.
type Change struct {
	Kind      Kind
	At        time.Time
	After     time.Time      // if not zero, the change is only known to be between After and At
	Addresses []netip.Prefix // the part of the asked addresses that it is about
	Entry     netip.Prefix   // valid if a single, wider entry of the list contains them
	Actor     string
}

// Changes returns the changes of the asked addresses within a period, in order. Replacing an entry by wider or narrower ones is no change
// for the addresses that stay in the list.
func (h *History) Changes(asked Addresses, within Period) (changes []Change) {
	var previous *Span
	for i := range h.Spans {
		s := &h.Spans[i]
		if !s.Until.After(within.From) || s.From.After(within.Until) {
			continue
		}
		add := func(c Change, entries, without []netip.Prefix) {
			if c.Addresses = subtract(intersect(entries, asked), without); len(c.Addresses) > 0 {
				c.Entry = widerEntry(entries, c.Addresses)
				changes = append(changes, c)
			}
		}
		if previous == nil {
			add(Change{Kind: Had, At: later(s.From, within.From)}, s.Entries, nil)
			previous = s
			continue
		}
		c := Change{At: s.From, Actor: s.Actor}
		if s.From.After(previous.Until) {
			c.After, c.Actor = previous.Until, ""
		}
		c.Kind = Left
		add(c, previous.Entries, s.Entries)
		c.Kind = Entered
		add(c, s.Entries, previous.Entries)
		previous = s
	}
	return changes
}

func widerEntry(entries, addresses []netip.Prefix) netip.Prefix {
	first, last := addresses[0], addresses[len(addresses)-1]
	if entry := overlapping(entries, first)[0]; entry != first && entry.Overlaps(last) {
		return entry
	}
	return netip.Prefix{}
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
