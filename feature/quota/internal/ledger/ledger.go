// Package ledger keeps each node's public traffic in daily pages on disk, and answers questions about it.
package ledger

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/internal/node/filestore"
)

// SaveEvery limits what is lost with the node. If only the agent ends, the kernel's counters still have the rest.
const SaveEvery = 30 * time.Second

// Row is public traffic of a VM on this node.
type Row struct {
	state.RowKey
	bill.Traffic
	Waived bill.Traffic `json:"waived,omitzero"` // of attacks; it is not part of traffic
	Gap    string       `json:"gap,omitempty"`   // why some of it is missing; sums.Gaps has the times
	// FirstOwner is only in answers, for a row without an owner: see FirstOwner.
	FirstOwner string `json:"first_owner,omitempty"`
}

// Reading is what the kernel's counters of an interface or address showed when their traffic was last booked.
type Reading struct {
	restrict.NICMatch
	Row    state.RowKey     `json:"row"` // for the traffic from then on
	At     time.Time        `json:"at"`
	Bytes  map[Class]uint64 `json:"bytes"`
	Shaper Shaper           `json:"shaper,omitzero"`
}

// Shaper has the statistics of an interface with a configured root qdisc. It is zero for other interfaces.
type Shaper struct {
	Link   int    `json:"link"`   // the index of the interface
	Passed uint64 `json:"passed"` // bytes that the interface has transmitted, or that wait in the qdisc
	Drops  uint32 `json:"drops"`  // packets; the kernel does not count their bytes
}

// Unbooked is traffic that waits until it is known how much of it was an attack. Its unrequested bytes are waived already.
type Unbooked struct {
	Row   state.RowKey     `json:"row"`
	From  time.Time        `json:"from"`
	Until time.Time        `json:"until"`
	Bytes map[Class]uint64 `json:"bytes"`
}

// Page is a file of the ledger: what was booked on one day, or a part of it. The newest page also says up to where the kernel's counters
// are booked. Both are written at once, so no traffic is booked twice.
type Page struct {
	sums
	Rates []RowRates `json:"rates"`
	// UniqueNames says that new pages have the time of their opening in their names. A node that has lost a page can then not overwrite its
	// copies with an empty one.
	UniqueNames bool                `json:"unique_names"`
	Counting    bool                `json:"counting"`
	Readings    map[string]*Reading `json:"readings"` // by element
	Unbooked    []Unbooked          `json:"unbooked"`
}

// sums are the part of a page that most questions need.
type sums struct {
	Rows         []Row                `json:"rows"`
	Gaps         []Gap                `json:"gaps"`
	QuarterHours map[int]bill.Traffic `json:"quarter_hours"` // of all VMs together; see quarterOf
	Opened       time.Time            `json:"opened"`        // zero in pages of releases before format 8
	// BookedUntil says by VM when the page's traffic ends. If later pages were lost, their traffic is booked here from the kernel's
	// counters. If they then come back from a copy or a backup, those that were opened before this time do not count.
	BookedUntil map[string]time.Time `json:"booked_until"`
}

// Ledger has the public traffic of the VMs that have run on a node. Only the open page is in memory.
type Ledger struct {
	dir            *filestore.Dir
	Name           string // of the open page's file; "" until the first one is saved
	Changed        bool   // the open page may differ from the file that was read
	Open           Page
	rowAt, ratesAt map[state.RowKey]int // places in the open page
	Attacks        *AttackLog           // nil: none are known
	rows           state.RowFinder
}

const pageSuffix = ".json"

// DayOf returns the date by UTC, as the names of pages have it.
func DayOf(t time.Time) string { return t.UTC().Format(time.DateOnly) }

// NewPage returns an empty page.
func NewPage() Page {
	return Page{sums: sums{QuarterHours: map[int]bill.Traffic{}, BookedUntil: map[string]time.Time{}}, Readings: map[string]*Reading{}}
}

// openLedger reads the newest intact page in a directory.
func openLedger(dir *filestore.Dir) (*Ledger, error) {
	l := &Ledger{dir: dir}
	all, err := pageFiles(dir)
	if err != nil {
		return nil, err
	}
	for _, f := range slices.Backward(all) {
		p := NewPage()
		switch err := dir.ReadJSON(f.Name, &p); {
		case err == nil:
			l.turnTo(f.Name, p)
			return l, nil
		case !errors.Is(err, filestore.ErrDamaged):
			return nil, err
		}
	}
	l.turnTo("", NewPage())
	return l, nil
}

func (l *Ledger) turnTo(name string, p Page) {
	l.Name, l.Open, l.rowAt, l.ratesAt = name, p, map[state.RowKey]int{}, map[state.RowKey]int{}
	for i, r := range p.Rows {
		l.rowAt[r.RowKey] = i
	}
	for i, r := range p.Rates {
		l.ratesAt[r.RowKey] = i
	}
	if p.Readings == nil {
		l.Open.Readings = map[string]*Reading{}
	}
}

// Row returns the row of the open page with a key. It is valid until the next call.
func (l *Ledger) Row(key state.RowKey) *Row {
	if _, known := l.rowAt[key]; !known {
		l.rowAt[key] = len(l.Open.Rows)
		l.Open.Rows = append(l.Open.Rows, Row{RowKey: key})
	}
	return &l.Open.Rows[l.rowAt[key]]
}

// Add books the traffic of a time in a row.
func (l *Ledger) Add(key state.RowKey, t bill.Traffic, from, until time.Time) {
	r := l.Row(key)
	r.Traffic = r.Plus(t)
	if _, known := l.ratesAt[key]; !known {
		l.ratesAt[key] = len(l.Open.Rates)
		l.Open.Rates = append(l.Open.Rates, RowRates{RowKey: key})
	}
	rated := &l.Open.Rates[l.ratesAt[key]]
	s, first := Series{}.Plus(rated.Rates, 0), SlotOf(key.Start())
	spread(t, from, until, func(slot int, part bill.Traffic) {
		s = Series{AddAt(s.In, slot-first, part.In), AddAt(s.Out, slot-first, part.Out)}
		l.Open.QuarterHours[quarterOf(slot)] = l.Open.QuarterHours[quarterOf(slot)].Plus(part)
	})
	rated.Rates = s.Packed()
}

// waive books traffic that is shown, but counts for no quota, bill or percentile.
func (l *Ledger) waive(key state.RowKey, t bill.Traffic) {
	r := l.Row(key)
	r.Waived = r.Waived.Plus(t)
}

// Save writes the open page. On a new day it then opens another one, and deletes what is too old.
func (l *Ledger) Save(now time.Time) error {
	if l.Name == "" {
		l.Open.Opened = now.UTC()
		l.Name = l.Open.FileName(DayOf(now))
	}
	if err := l.dir.PutJSON(l.Name, l.Open); err != nil {
		return fmt.Errorf("save the traffic totals: %w", err)
	}
	if DayOf(now) <= DayOfFile(l.Name) { // also if the clock was set back
		return nil
	}
	l.OpenNext(now)
	return errors.Join(l.Save(now), Forget(l.dir, now))
}

// OpenNext opens a page that goes on where the open one ends.
func (l *Ledger) OpenNext(now time.Time) {
	next := l.Open
	next.sums, next.Rates = NewPage().sums, nil
	next.Opened = bill.Later(now.UTC(), l.Open.Opened.Add(time.Millisecond))
	next.Opened = bill.Later(next.Opened, l.Open.lastBooking())
	l.turnTo(next.FileName(max(DayOf(now), DayOfFile(l.Name))), next)
}

// FileName returns the name under which the page is saved for a day.
func (p *Page) FileName(day string) string {
	if !p.UniqueNames {
		return day + pageSuffix
	}
	return fmt.Sprintf("%s_%013d%s", day, p.Opened.UnixMilli(), pageSuffix)
}

// Forget deletes old pages, but only the oldest two. It is called once a day, so a clock that is wrong for a while erases little.
func Forget(dir *filestore.Dir, now time.Time) error {
	const pagesADay = 2
	all, err := pageFiles(dir)
	if len(all) <= pagesADay {
		return err
	}
	for _, f := range all[:pagesADay] {
		if DayOfFile(f.Name) < DayOf(now.Add(-state.KeptTime)) {
			err = errors.Join(err, dir.Remove(f.Name))
		}
	}
	return err
}

// Share returns what the row adds to an invoice line.
func (r *Row) Share() bill.Share { return bill.Share{Traffic: r.Traffic, Waived: r.Waived} }
