package timeline

import (
	"context"
	"errors"
	"hash/crc32"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/bans"
)

const (
	windowSize    = bans.RunBoundary // records
	maxIndexBytes = 64 << 20         // above it, the oldest windows are dropped
	// recheckGapsAfter is how long a window with missing records is trusted. The node may still fetch them from others.
	recheckGapsAfter = time.Minute
)

// index remembers what the records of the audit are about, so that a request decodes only those that it returns. Requests fill it as they
// go, so it costs nothing on a node that nobody asks. It is safe for concurrent use.
type index struct {
	mu      sync.Mutex
	epoch   uint64            // a restore gives the numbers of records a new meaning
	windows map[uint64]window // by the number of the record before their first, a multiple of windowSize
	bytes   int
}

// window summarizes up to windowSize consecutive records. The elements of its slices and maps never change.
type window struct {
	last    uint64    // number of the last record that was read
	oldest  time.Time // of its first record; zero if it has none
	entries []entry   // the records with moments, except those of bans
	banned  []uint32  // the networkKey of each ban, sorted
	keys    []uint64  // see indexKeys; nil until the window is full

	actors map[string]recordSet // the records with moments, also those of bans, by who caused them

	missingUntil  time.Time // the latest time at which a record is missing or has lost its content
	bansDroppedAt time.Time // the time of the last line that stands for dropped bans
	readAt        time.Time
	senders       int // number of prefixes that its entries' filters name
}

// entry has the fields of a record's moment that subject.includes looks at.
type entry struct {
	seq, index                        uint64
	at                                time.Time
	actor, vm, owner, former, account string
	target                            *wire.Target
	senders                           []*fsm.Senders
}

func entryOf(m *Moment) entry {
	e := entry{
		seq: m.seq, index: m.index, at: m.At, actor: m.Actor, vm: m.VM, owner: m.Owner, former: m.Former, account: m.account, senders: m.senders,
	}
	if m.Target != nil {
		e.target = new(*m.Target) // the original would keep the whole decoded record in memory
	}
	return e
}

func (e *entry) moment() Moment {
	return Moment{
		Moment:  wire.Moment{At: e.at, Actor: e.actor, VM: e.vm, Owner: e.owner, Former: e.former, Target: e.target},
		account: e.account, senders: e.senders,
	}
}

// size estimates the window's memory in bytes.
func (win *window) size() int {
	return 256*len(win.entries) + 32*win.senders + 4*len(win.banned) + 8*len(win.keys) + (64+len(recordSet{}))*len(win.actors)
}

// wideNetwork is the networkKey of prefixes that span several networks.
const wideNetwork = 0

// networkKey returns a hash of the /24, or the IPv6 /48, that contains a prefix.
func networkKey(p netip.Prefix) uint32 {
	bits := 48
	if p.Addr().Is4() {
		bits = 24
	}
	if p.Bits() < bits {
		return wideNetwork
	}
	return crc32.ChecksumIEEE(p.Addr().AsSlice()[:bits/8])
}

// mayBan reports whether a ban in the window may be about the subject.
func (win *window) mayBan(s *subject) bool {
	if len(win.banned) == 0 {
		return false
	}
	return !s.given || win.banned[0] == wideNetwork || slices.ContainsFunc(s.prefixes, func(p netip.Prefix) bool {
		key := networkKey(p)
		_, found := slices.BinarySearch(win.banned, key)
		return found || key == wideNetwork
	})
}

// window returns the window that follows the record begin, read at least up to the record end.
func (x *index) window(ctx context.Context, w *walk, begin, end uint64) (window, error) {
	var epoch uint64
	if fleet, formed := w.view.Fleet(); formed {
		epoch = fleet.Epoch
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.windows == nil || x.epoch != epoch {
		x.epoch, x.windows, x.bytes = epoch, map[uint64]window{}, 0
	}
	win, known := x.windows[begin]
	oldSize := win.size()
	if !known || !win.missingUntil.IsZero() && time.Since(win.readAt) > recheckGapsAfter {
		win = window{last: begin, readAt: time.Now(), actors: map[string]recordSet{}}
	}
	if win.last >= end {
		return win, nil
	}
	if err := win.extend(ctx, w, end); err != nil {
		return win, err
	}
	if win.last >= begin+windowSize {
		win.indexKeys()
	}
	x.windows[begin] = win
	x.bytes += win.size() - oldSize
	for x.bytes > maxIndexBytes {
		oldest := slices.Min(slices.Collect(maps.Keys(x.windows)))
		dropped := x.windows[oldest]
		x.bytes -= dropped.size()
		delete(x.windows, oldest)
	}
	return win, nil
}

// extend adds the records up to the number end.
func (win *window) extend(ctx context.Context, w *walk, end uint64) error {
	win.banned, win.actors = slices.Clone(win.banned), maps.Clone(win.actors) // other requests still search the originals
	var broken error
	err := w.audit.Read(ctx, win.last, func(line []byte) bool {
		broken = win.add(w, line, end)
		return broken == nil && win.last < end
	})
	slices.Sort(win.banned)
	win.banned = slices.Compact(win.banned)
	return errors.Join(err, broken)
}

// add adds the next line of the audit. After a gap, that line may be beyond end.
func (win *window) add(w *walk, line []byte, end uint64) error {
	before, err := fsm.AuditFrom(line)
	if err != nil {
		return err
	}
	afterGap := before.Seq != win.last
	win.last = min(before.Seq+1, end)
	prefix, isBan := bans.InRecord(line)
	if isBan && before.Seq < end {
		w.cost += skimCost
		win.banned = append(win.banned, networkKey(prefix))
		if err := win.addBanActor(line, before.Seq+1); err != nil || !afterGap && !win.oldest.IsZero() {
			return err
		}
	}
	w.cost += decodeCost
	r, err := readHead(line)
	if err != nil {
		return err
	}
	dropped := bans.DroppedRun(line)
	if afterGap || r.LeftOut != nil && dropped == 0 {
		win.missingUntil = r.Time
	}
	if r.Seq > end {
		return nil
	}
	if win.oldest.IsZero() {
		win.oldest = r.Time
	}
	if dropped > 0 {
		win.last, win.bansDroppedAt = before.Seq+dropped, r.Time
		return nil
	}
	if moments := w.moments(r, line); len(moments) > 0 && !isBan {
		win.entries = append(win.entries, entryOf(&moments[0])) // a record's moments have one subject
		win.addActor(moments[0].Actor, r.Seq)
		for _, senders := range moments[0].senders {
			win.senders += len(senders.Prefixes)
		}
	}
	return nil
}
