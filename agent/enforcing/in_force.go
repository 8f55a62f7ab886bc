package enforcing

import (
	"maps"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

// inForce records since when each block has been in this node's kernel. It is guarded by the mu of the struct that embeds it.
type inForce struct {
	// startAt is when the kernel first matched the state; zero until then. It is older than this process if the previous agent process left
	// an intact kernel and its saved times.
	startAt time.Time
	since   map[string]receipt // receipts of the blocks that came or changed after startAt, by id
	// earlier has the startAt of the previous agent process, and the last log index for which that process recorded times.
	earlier receipt
	times   *timesFile // where the times are kept for the next agent; may be nil
	// unsaved has the ids of the blocks whose receipts have changed since the last call of toSave. If it is nil, all must be saved.
	unsaved map[string]struct{}
}

// takeOver loads the times that the previous agent process saved. It is called before the loop starts.
func (f *inForce) takeOver(t savedTimes) {
	f.earlier = receipt{Index: t.Index, At: t.StartAt}
	maps.Copy(f.since, t.Since)
}

// date records that the blocks in events have been in force since now, the time at which the kernel was found to match the view. At the
// first match in this process, it does the same for the blocks that changed while no agent ran, if ours returns true for them.
func (f *inForce) date(view *fsm.View, events []*fsm.Event, ours func(*fsm.Block) bool, now time.Time) {
	changed := f.startAt.IsZero()
	if changed {
		f.firstMatch(view, ours, now)
	}
	for _, ev := range events {
		if ev.Block == nil || f.knew(ev.Index) {
			continue
		}
		changed = true
		if f.unsaved != nil {
			f.unsaved[ev.Block.ID] = struct{}{}
		}
		switch ev.Type {
		case fsm.EventBlockForgotten:
			delete(f.since, ev.Block.ID)
		case fsm.EventBlockChanged:
			if ev.Block.Index == ev.Index { // of all changes, only those of exceptions and terms reach the kernel
				f.since[ev.Block.ID] = receipt{Index: view.Index(), At: now}
			}
		default:
			f.since[ev.Block.ID] = receipt{Index: view.Index(), At: now}
		}
	}
	if changed && f.times != nil {
		loop.Wake(f.times.wake)
	}
}

// knew reports whether the previous agent process already recorded times up to a log index. Events up to that index come again, because the
// log is replayed at every start.
func (f *inForce) knew(index uint64) bool { return f.earlier.Index > 0 && index <= f.earlier.Index }

// distrust discards the times of the previous agent process.
func (f *inForce) distrust() {
	clear(f.since)
	f.earlier = receipt{}
}

// firstMatch is called once per process, when the kernel contains everything in the state for the first time.
func (f *inForce) firstMatch(view *fsm.View, ours func(*fsm.Block) bool, now time.Time) {
	f.startAt, f.unsaved = now, nil
	if f.earlier.At.IsZero() {
		return
	}
	if fleet, ok := view.Fleet(); view.Index() < f.earlier.Index || ok && fleet.Since.Index > f.earlier.Index {
		// The fleet was restored or recovered in the meantime, so the saved ids may belong to other blocks now.
		f.distrust()
		return
	}
	f.startAt = f.earlier.At
	f.redate(view, f.earlier.Index, ours, now)
}

// redate deletes the times of blocks that no longer exist, and records now for blocks that changed after the log index.
func (f *inForce) redate(view *fsm.View, after uint64, ours func(*fsm.Block) bool, now time.Time) {
	f.unsaved = nil
	known := f.since
	f.since = make(map[string]receipt, len(known)) // much faster than looking up each id in the state
	for b := range view.Blocks("") {
		if b.Index > after && ours(b) {
			f.since[b.ID] = receipt{Index: view.Index(), At: now}
		} else if r, ok := known[b.ID]; ok {
			f.since[b.ID] = r
		}
	}
}

// forgotten reports whether a block no longer exists.
func forgotten(view *fsm.View, id string) bool {
	_, ok := view.Block(id)
	return !ok
}

// receiptOf returns the recorded receipt of a block. Blocks without one have been in force since startAt.
func (f *inForce) receiptOf(b *fsm.Block) (receipt, bool) {
	r, ok := f.since[b.ID]
	if !f.startAt.IsZero() {
		return r, ok
	}
	switch { // not caught up yet: the earlier times hold for blocks that have not changed since
	case !f.knew(b.Index):
		return receipt{}, false
	case ok:
		return r, true
	}
	return f.earlier, true
}
