package ledger

import (
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/internal/node/filestore"
)

// pageFiles returns the pages in a directory, the oldest first.
func pageFiles(dir *filestore.Dir) ([]filestore.File, error) {
	all, err := dir.List()
	return slices.DeleteFunc(all, func(f filestore.File) bool {
		_, err := time.Parse(time.DateOnly, DayOfFile(f.Name))
		return err != nil || !strings.HasSuffix(f.Name, pageSuffix)
	}), err
}

// DayOfFile returns the date in the name of a page.
func DayOfFile(name string) string {
	day, _, _ := strings.Cut(strings.TrimSuffix(name, pageSuffix), "_")
	return day
}

// Extract is a part of one node's ledger, for reading.
type Extract struct {
	dir     *filestore.Dir
	rates   *pageCache[pageRates]
	pages   []extractPage // the oldest first
	owners  []rowOwner    // nil: all; see OnlyOf
	damaged []string      // the days whose pages can't be read
}

type extractPage struct {
	*sums
	file  filestore.File
	end   time.Time // see lastBooking
	open  bool
	rates []RowRates // only of the open page

	byOwner *ownerIndex // of Rows; nil for the open page
}

// Extract returns the pages of a ledger that can have rows from a time on. dir has this node's ledger, or the copy of another one.
func (rd *Reader) Extract(dir *filestore.Dir, since time.Time) (*Extract, error) {
	open, err := rd.openPage(dir)
	if err != nil {
		return nil, err
	}
	files, err := pageFiles(dir)
	if err != nil {
		return nil, err
	}
	files = slices.DeleteFunc(files, func(f filestore.File) bool { return f.Name == open.Name })
	for len(files) > 1 && DayOfFile(files[1].Name) < DayOf(since) { // the last earlier page may still have been open
		files = files[1:]
	}
	e := &Extract{dir: dir, rates: rd.cachedRates}
	for _, f := range files {
		switch s, err := rd.cachedSums.read(dir, f); {
		case err == nil:
			e.pages = append(e.pages, extractPage{sums: &s.sums, byOwner: &s.byOwner, file: f, end: s.end()})
		case errors.Is(err, filestore.ErrDamaged):
			e.damaged = append(e.damaged, DayOfFile(f.Name))
		case !errors.Is(err, fs.ErrNotExist):
			return nil, err
		}
	}
	if files, err = pageFiles(dir); err != nil { // reading may have repaired pages
		return nil, err
	}
	for _, f := range files {
		if f.Lost != 0 { // it was repaired from an older replica
			e.damaged = append(e.damaged, DayOfFile(f.Name))
		}
	}
	slices.Sort(e.damaged)
	e.damaged = slices.Compact(e.damaged)
	e.pages = append(e.pages, extractPage{
		sums: &open.Open.sums, file: filestore.File{Name: open.Name}, end: open.Open.lastBooking(), open: true, rates: open.Open.Rates,
	})
	slices.SortFunc(e.pages, func(a, b extractPage) int { return strings.Compare(a.file.Name, b.file.Name) })
	return e, nil
}

// openPage returns a ledger with only its open page, which the caller may keep.
func (rd *Reader) openPage(dir *filestore.Dir) (open *Ledger, err error) {
	if own, err := rd.Store.Own(); err != nil || own != dir {
		return rd.openCopy(dir)
	}
	err = rd.withOwn(func(l *Ledger) {
		p := &l.Open
		s := sums{Rows: slices.Clone(p.Rows), QuarterHours: maps.Clone(p.QuarterHours), Opened: p.Opened, BookedUntil: maps.Clone(p.BookedUntil)}
		s.Gaps = slices.Clone(p.Gaps)
		open = &Ledger{Name: l.Name, Open: Page{sums: s, Rates: slices.Clone(p.Rates)}}
	})
	return open, err
}

// openCopy reads the ledger of a node that is down or retired. The VMs that ran there at its end have a gap, and no others.
func (rd *Reader) openCopy(dir *filestore.Dir) (*Ledger, error) {
	view, origin := rd.Node.View(), rd.originOf(dir)
	l, err := openLedger(dir)
	if err != nil {
		return nil, err
	}
	l.BookDue(func(*Unbooked) bool { return true })
	for _, r := range l.Open.Readings {
		until := bill.Later(r.At, unreportedUntil(view, origin, r.Row.VM, rd.Node.Now()))
		l.MarkGap(r.Row, r.At, until, "the node has not reported its traffic after "+r.At.UTC().Format(time.RFC3339))
	}
	return l, nil
}

func (rd *Reader) originOf(dir *filestore.Dir) string {
	copies, _ := rd.Store.Copies() // dir is among those that can be read
	for origin, d := range copies {
		if d == dir {
			return origin
		}
	}
	return ""
}

// each calls take with each page, and with what counts returns for it.
func (e *Extract) each(take func(p *extractPage, counts func(vm string) bool)) {
	for i := range e.pages {
		take(&e.pages[i], e.counts(i))
	}
}

// counts returns a function that says whether a VM's traffic in the page with an index counts; see sums.BookedUntil.
func (e *Extract) counts(index int) func(vm string) bool {
	page := &e.pages[index]
	var overlapping []*sums // none, unless pages were lost and have come back
	for i := range e.pages[:index] {
		if earlier := &e.pages[i]; !page.open && !page.Opened.IsZero() && page.Opened.Before(earlier.end) {
			overlapping = append(overlapping, earlier.sums)
		}
	}
	return func(vm string) bool {
		return !slices.ContainsFunc(overlapping, func(earlier *sums) bool { return page.Opened.Before(earlier.BookedUntil[vm]) })
	}
}

// lastBooking returns the latest time in BookedUntil.
func (s *sums) lastBooking() (last time.Time) {
	for _, until := range s.BookedUntil {
		last = bill.Later(last, until)
	}
	return last
}

// Rows returns the rows that begin at a time or later. Rows of different pages can have the same key.
func (e *Extract) Rows(since time.Time) (rows []Row) {
	if e.owners == nil { // a slice that grows to a month's rows leaves four times its size as garbage
		most := 0
		for i := range e.pages {
			most += len(e.pages[i].Rows)
		}
		rows = slices.Grow(rows, most)
	}
	e.each(func(p *extractPage, counts func(string) bool) {
		for r := range ofOwners(p.Rows, p.byOwner, e.owners) {
			if r.From >= since.UnixMilli() && counts(r.VM) {
				rows = append(rows, *r)
			}
		}
	})
	return rows
}

// pageRates is the part of a page that only percentiles need.
type pageRates struct {
	Rates []RowRates `json:"rates"`

	byOwner ownerIndex
}

// EachRates calls take with the rates of the wanted rows.
func (e *Extract) EachRates(wanted func(state.RowKey) bool, take func(*RowRates)) (failed error) {
	e.each(func(p *extractPage, counts func(string) bool) {
		all, needed := ofOwners(p.rates, nil, e.owners), false
		for r := range ofOwners(p.Rows, p.byOwner, e.owners) {
			if needed = wanted(r.RowKey); needed {
				break
			}
		}
		if !p.open && needed {
			read, err := e.rates.read(e.dir, p.file)
			if err != nil {
				failed = err
				return
			}
			all = ofOwners(read.Rates, &read.byOwner, e.owners)
		}
		for r := range all {
			if wanted(r.RowKey) && counts(r.VM) {
				take(r)
			}
		}
	})
	return failed
}
