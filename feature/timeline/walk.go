package timeline

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/state/bans"
)

// A page ends when its work has reached maxCost, however few moments it has.
const (
	skimCost   = 1  // of recognizing a ban
	decodeCost = 20 // of decoding a record
	maxCost    = 50_000 * decodeCost
)

// readSpan is the greatest distance between records that are fetched by one read.
const readSpan = 512

// walk reads the audit backwards.
type walk struct {
	audit        api.Audit
	index        *index
	view         *fsm.View
	past         api.Past
	services     []*api.Services
	about        subject
	bans         bans.Filter
	logins       bool // the caller may see them
	group        bool // see listInput.Group
	since, until time.Time
	limit        int

	items      []Moment
	incomplete bool // see wire.Timeline.Incomplete
	cost       int
}

// back collects moments from the record with the number end to older ones. It returns the number from which the next page goes on, 0 if
// there is none.
func (w *walk) back(ctx context.Context, end uint64) (next uint64, err error) {
	w.items = []Moment{}
	for end > 0 && w.cost < maxCost {
		begin := (end - 1) / windowSize * windowSize
		win, err := w.index.window(ctx, w, begin, end)
		if err != nil {
			return 0, err
		}
		w.incomplete = w.incomplete || win.missingUntil.After(w.since) || w.asksForBans() && win.bansDroppedAt.After(w.since)
		if next, err := w.collect(ctx, w.candidates(&win, begin, end)); next > 0 || err != nil {
			return next, err
		}
		if win.oldest.IsZero() { // one line stands for many records, or older ones were deleted
			if more, err := w.hasRecordsUpTo(ctx, begin); !more || err != nil {
				return 0, err
			}
		} else if win.oldest.Before(w.since) {
			return 0, nil
		}
		end = begin
	}
	return end, nil
}

// asksForBans reports whether the answer could have bans. Those are of strangers, so they are no part of a customer's activity.
func (w *walk) asksForBans() bool {
	return w.bans.Selects(true) && len(w.about.vms) == 0 && w.about.account == ""
}

func (w *walk) hasRecordsUpTo(ctx context.Context, seq uint64) (found bool, err error) {
	err = w.audit.Read(ctx, 0, func(line []byte) bool {
		before, _ := fsm.AuditFrom(line) // a damaged line counts as found, and fails when its window is read
		found = before.Seq < seq
		return false
	})
	return found, err
}

// candidates returns the numbers of the window's records up to end that may belong in the answer, in ascending order.
func (w *walk) candidates(win *window, begin, end uint64) []uint64 {
	if w.about.actor == "" {
		return w.candidatesAbout(win, begin, end)
	}
	own, found := win.recordsBy(w.about.actor)
	if !found {
		return nil
	}
	return slices.DeleteFunc(w.candidatesAbout(win, begin, end), func(seq uint64) bool { return !own.has(seq) })
}

// candidatesAbout is candidates, but may include the records of any actor.
func (w *walk) candidatesAbout(win *window, begin, end uint64) (seqs []uint64) {
	if w.bans.Selects(true) && win.mayBan(&w.about) {
		for seq := begin + 1; seq <= end; seq++ {
			seqs = append(seqs, seq)
		}
		return seqs
	}
	if !w.bans.Selects(false) {
		return nil
	}
	byTenancy := w.about.account != "" || w.about.address.IsValid()
	for e := range win.entriesAbout(&w.about) {
		// Most entries are of other VMs, and it is much quicker to skip them here.
		ofOtherVM := w.about.given && !byTenancy && e.target == nil && e.account == "" && !w.about.vms[e.vm]
		if ofOtherVM || e.seq > end || e.at.Before(w.since) {
			continue
		}
		m := e.moment()
		m.At = w.view.CorrectedTime(e.index, e.at)
		if byTenancy && w.about.mayHaveHad(e.vm) {
			w.setTenancy(&m)
		}
		if w.about.includes(&m) {
			seqs = append(seqs, e.seq)
		}
	}
	return seqs
}

// collect adds the moments of some records to the answer. Its result is that of take.
func (w *walk) collect(ctx context.Context, seqs []uint64) (next uint64, err error) {
	for len(seqs) > 0 && next == 0 {
		last := seqs[len(seqs)-1]
		from, _ := slices.BinarySearch(seqs, last-min(last, readSpan))
		found, err := w.read(ctx, seqs[from:])
		if err != nil {
			return 0, err
		}
		next, seqs = w.take(found), seqs[:from]
	}
	return next, nil
}

// read returns those moments of some records that belong in the answer, the oldest first.
func (w *walk) read(ctx context.Context, seqs []uint64) (found []Moment, err error) {
	var broken error
	previous := seqs[0] - 1
	err = w.audit.Read(ctx, previous, func(line []byte) bool {
		var before fsm.AuditChain
		if before, broken = fsm.AuditFrom(line); broken != nil {
			return false
		}
		if before.Seq != previous { // records may have been deleted since they were indexed
			r, _ := readHead(line)
			w.incomplete = w.incomplete || r.Time.After(w.since)
		}
		dropped := bans.DroppedRun(line)
		previous = before.Seq + max(dropped, 1)
		if _, wanted := slices.BinarySearch(seqs, previous); wanted && dropped == 0 {
			var moments []Moment
			moments, broken = w.selected(line)
			found = append(found, moments...)
		}
		return broken == nil && previous < seqs[len(seqs)-1]
	})
	return found, errors.Join(err, broken)
}

// selected returns those moments of a record that belong in the answer.
func (w *walk) selected(line []byte) (moments []Moment, err error) {
	prefix, isBan := bans.InRecord(line)
	if !w.bans.Selects(isBan) || isBan && w.about.given && !slices.ContainsFunc(w.about.prefixes, prefix.Overlaps) {
		w.cost += skimCost
		return nil, nil
	}
	w.cost += decodeCost
	r, err := readHead(line)
	r.Time = w.view.CorrectedTime(r.Index, r.Time)
	if err != nil || r.Time.Before(w.since) || r.Time.After(w.until) {
		return nil, err
	}
	w.incomplete = w.incomplete || r.LeftOut != nil
	for _, m := range w.moments(r, line) {
		w.setTenancy(&m)
		endedWithVM := m.Exemption != nil && m.Event == "ended" && m.VM != "" && w.deletedBy(m.VM, m.At)
		if (m.Type != "login" || w.logins) && !endedWithVM && w.about.includes(&m) {
			moments = append(moments, m)
		}
	}
	return moments, nil
}

// take adds moments to the answer, the last one first. If the answer is full, it returns the number of the record with the next one.
func (w *walk) take(found []Moment) (next uint64) {
	for _, m := range slices.Backward(found) {
		last := len(w.items) - 1
		switch {
		case w.group && w.absorb(&m):
		case len(w.items) >= w.limit && w.items[last].seq != m.seq: // a page does not end within a record
			return m.seq
		default:
			w.items = append(w.items, m)
		}
	}
	return 0
}

// lastUntil returns the number of the last record that is not after until. It can use a binary search, because later records have later
// times.
func (w *walk) lastUntil(ctx context.Context, head uint64) (uint64, error) {
	if head > math.MaxInt {
		return 0, fmt.Errorf("record %d can't be", head)
	}
	var broken error
	n := sort.Search(int(head), func(i int) bool {
		at, err := w.timeOf(ctx, uint64(i)+1)
		broken = errors.Join(broken, err)
		return at.IsZero() || at.After(w.until)
	})
	return uint64(n), broken
}

// timeOf returns the time of the record with a number or, if that is missing, of the next one. It is zero if there is none.
func (w *walk) timeOf(ctx context.Context, seq uint64) (at time.Time, err error) {
	var broken error
	err = w.audit.Read(ctx, seq-1, func(line []byte) bool {
		var r head
		r, broken = readHead(line)
		at = w.view.CorrectedTime(r.Index, r.Time)
		return false
	})
	return at, errors.Join(err, broken)
}
