package ledger

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/internal/node/filestore"
)

// Quotas and thresholds need the sums of their periods every few seconds. The closed pages are added up once, so that such a question reads
// one sum for each VM, and the rows of the open page. The sums depend only on the pages, so no change of the state can outdate them.

// tally has the running sums of the rows of one VM and owner.
type tally struct {
	vm, owner string
	sums      []runningSum // by the beginnings of the rows
}

// runningSum is the traffic of the rows that begin at a time, in Unix milliseconds, or later.
type runningSum struct {
	from int64
	bill.Traffic
}

// since returns the sums of the rows that begin at a time or later. The first one includes the others.
func (t *tally) since(from int64) []runningSum {
	i, _ := slices.BinarySearchFunc(t.sums, from, func(s runningSum, from int64) int { return cmp.Compare(s.from, from) })
	return t.sums[i:]
}

// rowsSince iterates over the rows that begin at a time or later, each with only its own traffic.
func (t *tally) rowsSince(from int64) iter.Seq2[state.RowKey, bill.Traffic] {
	return func(yield func(state.RowKey, bill.Traffic) bool) {
		for sums := t.since(from); len(sums) > 0; sums = sums[1:] {
			own := sums[0].Traffic
			if len(sums) > 1 {
				own = bill.Traffic{In: own.In - sums[1].In, Out: own.Out - sums[1].Out}
			}
			if !yield(state.RowKey{VM: t.vm, Owner: t.owner, From: sums[0].from}, own) {
				return
			}
		}
	}
}

// addUp returns the tallies of the pages with indexes from first to before end, sorted by VM.
func (e *Extract) addUp(first, end int) []tally {
	var all []tally
	places := map[[2]string]int{}
	for i := first; i < end; i++ {
		counts := e.counts(i)
		for j := range e.pages[i].Rows {
			r := &e.pages[i].Rows[j]
			if !counts(r.VM) {
				continue
			}
			place, known := places[[2]string{r.VM, r.Owner}]
			if !known {
				place, all = len(all), append(all, tally{vm: r.VM, owner: r.Owner, sums: make([]runningSum, 0, end-i)})
				places[[2]string{r.VM, r.Owner}] = place
			}
			all[place].sums = append(all[place].sums, runningSum{r.From, r.Traffic})
		}
	}
	for _, t := range all {
		slices.SortFunc(t.sums, func(a, b runningSum) int { return cmp.Compare(a.from, b.from) })
		for i := len(t.sums) - 2; i >= 0; i-- {
			t.sums[i].Traffic = t.sums[i].Plus(t.sums[i+1].Traffic)
		}
	}
	slices.SortFunc(all, func(a, b tally) int { return cmp.Compare(a.vm, b.vm) })
	return all
}

// tallies are those of a ledger, in two parts. A VM and owner can be in both.
type tallies struct {
	closed []tally // shared with other readers
	open   []tally // of the open page, and of any later ones: whether their rows count depends on the open page
}

// all iterates over the tallies.
func (ts tallies) all(yield func(*tally) bool) {
	for _, part := range [][]tally{ts.closed, ts.open} {
		for i := range part {
			if !yield(&part[i]) {
				return
			}
		}
	}
}

// same reports whether two readings have the same closed part in memory, and equal open parts.
func (ts tallies) same(other tallies) bool {
	equal := func(a, b tally) bool { return a.vm == b.vm && a.owner == b.owner && slices.Equal(a.sums, b.sums) }
	return len(ts.closed) == len(other.closed) && (len(ts.closed) == 0 || &ts.closed[0] == &other.closed[0]) &&
		slices.EqualFunc(ts.open, other.open, equal)
}

// ofOpenVMs returns the tallies of the VMs that the open page has.
func (ts tallies) ofOpenVMs() tallies {
	some := tallies{open: ts.open}
	for i, t := range ts.open {
		if i > 0 && ts.open[i-1].vm == t.vm {
			continue
		}
		at, _ := slices.BinarySearchFunc(ts.closed, t.vm, func(c tally, vm string) int { return cmp.Compare(c.vm, vm) })
		for ; at < len(ts.closed) && ts.closed[at].vm == t.vm; at++ {
			some.closed = append(some.closed, ts.closed[at])
		}
	}
	return some
}

// tallyCache has the tallies of the closed pages of each ledger that was read lately. It is safe for concurrent use.
type tallyCache struct {
	mu sync.Mutex
	of map[*filestore.Dir]*cachedTallies
}

type cachedTallies struct {
	pages   []filestore.File // with their versions
	tallies []tally
	used    time.Time
}

// read returns the tallies of an extract.
func (c *tallyCache) read(e *Extract) tallies {
	var closed []filestore.File
	for i := 0; !e.pages[i].open; i++ {
		closed = append(closed, e.pages[i].file)
	}
	open := e.addUp(len(closed), len(e.pages))
	c.mu.Lock()
	defer c.mu.Unlock()
	cached := c.of[e.dir]
	if cached == nil || !slices.Equal(cached.pages, closed) {
		cached = &cachedTallies{pages: closed, tallies: e.addUp(0, len(closed))}
		c.of[e.dir] = cached
	}
	cached.used = time.Now()
	maps.DeleteFunc(c.of, func(_ *filestore.Dir, other *cachedTallies) bool { return time.Since(other.used) > keepSums })
	return tallies{cached.tallies, open}
}

// talliesAt returns the tallies of a ledger for all periods that a time is in.
func (rd *Reader) talliesAt(dir *filestore.Dir, now time.Time) (tallies, error) {
	e, err := rd.Extract(dir, now.Add(-state.LongestPeriod))
	if err != nil {
		return tallies{}, err
	}
	return rd.cachedTallies.read(e), nil
}
