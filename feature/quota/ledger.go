package quota

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/internal/files"
	"github.com/palisade/palisade/internal/restrict"
)

// keptTime is how long the ledger keeps rows. It covers keptPeriods.
const keptTime = (keptPeriods + 1) * 31 * 24 * time.Hour

// rowKey says whose traffic a row has. A new row begins at each time where a day or a period begins for the VM.
type rowKey struct {
	VM    string `json:"vm"`
	Owner string `json:"owner,omitempty"`
	From  int64  `json:"from"` // Unix milliseconds
}

func (k rowKey) from() time.Time { return time.UnixMilli(k.From) }

// row is public traffic of a VM on this node.
type row struct {
	rowKey
	traffic
	Gap string `json:"gap,omitempty"` // why some of it is missing
}

// reading is what the kernel's counters of an interface or address showed when their traffic was last booked.
type reading struct {
	restrict.Card
	Row   rowKey           `json:"row"` // for the traffic from then on
	At    time.Time        `json:"at"`
	Bytes map[class]uint64 `json:"bytes"`
}

// unbooked is traffic that waits until it is known whether it was an attack.
type unbooked struct {
	Row   rowKey           `json:"row"`
	From  time.Time        `json:"from"`
	Until time.Time        `json:"until"`
	Bytes map[class]uint64 `json:"bytes"`
}

// page is a file of the ledger: what was booked on one day. The newest page also says up to where the kernel's counters are booked. Both
// are written at once, so no traffic is booked twice.
type page struct {
	Rows     []row               `json:"rows"`
	Counting bool                `json:"counting"`
	Readings map[string]*reading `json:"readings"` // by element
	Unbooked []unbooked          `json:"unbooked"`
}

// ledger has the public traffic of the VMs that have run on this node.
type ledger struct {
	dir     string
	day     string // names the open page
	open    page
	places  map[rowKey]int // of the rows in the open page
	closed  []row
	damaged []string // the days whose pages can't be read
}

const pageSuffix = ".json"

func dayOf(t time.Time) string { return t.UTC().Format(time.DateOnly) }

// openLedger reads the pages in a directory.
func openLedger(dir string) (*ledger, error) {
	l := &ledger{dir: dir, places: map[rowKey]int{}}
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries { // the oldest first
		day, _ := strings.CutSuffix(e.Name(), pageSuffix)
		if _, err := time.Parse(time.DateOnly, day); err != nil {
			continue
		}
		text, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			return nil, err
		}
		var p page
		if json.Unmarshal(text, &p) != nil {
			l.damaged = append(l.damaged, day)
			continue
		}
		l.closed, l.open, l.day = append(l.closed, l.open.Rows...), p, day
	}
	for i, r := range l.open.Rows {
		l.places[r.rowKey] = i
	}
	if l.open.Readings == nil {
		l.open.Readings = map[string]*reading{}
	}
	return l, nil
}

// row returns the row of the open page with a key. It is valid until the next call.
func (l *ledger) row(key rowKey) *row {
	i, known := l.places[key]
	if !known {
		i, l.places[key] = len(l.open.Rows), len(l.open.Rows)
		l.open.Rows = append(l.open.Rows, row{rowKey: key})
	}
	return &l.open.Rows[i]
}

// since iterates over the rows that begin at a time or later. Rows of different pages can have the same key.
func (l *ledger) since(t time.Time) iter.Seq[*row] {
	return func(yield func(*row) bool) {
		for _, rows := range [][]row{l.closed, l.open.Rows} {
			for i := range rows {
				if rows[i].From >= t.UnixMilli() && !yield(&rows[i]) {
					return
				}
			}
		}
	}
}

// save writes the open page. On a new day it then opens another one, and deletes what is too old.
func (l *ledger) save(now time.Time) error {
	if l.day == "" {
		l.day = dayOf(now)
	}
	err := os.MkdirAll(l.dir, 0o700)
	if err == nil {
		err = files.ReplaceJSON(filepath.Join(l.dir, l.day+pageSuffix), l.open)
	}
	if err != nil {
		return fmt.Errorf("save the sums of traffic: %w", err)
	}
	if dayOf(now) <= l.day { // also if the clock was set back
		return nil
	}
	l.closed, l.open.Rows, l.day = append(l.closed, l.open.Rows...), nil, dayOf(now)
	clear(l.places)
	return l.forget(now.Add(-keptTime))
}

// forget deletes old pages, but only the oldest two in a day: a clock that is wrong for a while must not erase the sums.
func (l *ledger) forget(before time.Time) (err error) {
	const pagesADay = 2
	names, _ := filepath.Glob(filepath.Join(l.dir, "????-??-??"+pageSuffix)) // the pattern is valid
	for _, name := range names[:min(len(names), pagesADay)] {
		day := strings.TrimSuffix(filepath.Base(name), pageSuffix)
		if day < dayOf(before) && len(names) > pagesADay {
			err = errors.Join(err, os.Remove(name))
			l.closed = slices.DeleteFunc(l.closed, func(r row) bool { return dayOf(r.from()) <= day })
		}
	}
	return err
}
