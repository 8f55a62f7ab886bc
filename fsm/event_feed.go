package fsm

import (
	"context"
	"sort"
)

// The change feed keeps the last RetainedEvents events, up to retainedBytes. Nearly all readers only ask for the newest of them. These are
// kept as objects, the older ones only in an archive, which takes less memory.

// storedEvent is the entry of the feed for one event.
type storedEvent struct {
	index  uint64   // log index of the command that caused the event
	record archived // its eventRecord, encoded
	vm     uint32   // see vmOfEvent
}

// emit appends an event to the feed. The caller has set the event's type and object.
func (a *applier) emit(e Event) {
	e.Index, e.Time, e.Actor = a.index, a.Time(), a.actor
	a.lastEvent++
	r := &eventRecord{a.lastEvent, e}
	a.recordEvent(&r.Event)
	a.buf = appendRecord(a.buf[:0], r)
	a.keepEvent(e.Index, a.buf)
	a.recent = append(a.recent, &r.Event)
	a.recent = a.recent[max(0, len(a.recent)-a.limits.recent):]
	for len(a.events) > a.limits.events || len(a.events) > 1 && a.tooManyBytes(a.eventBytes) {
		oldest := a.events[0]
		a.sum.subtract(digestOf(a.archives.oldest.read(oldest.record)))
		a.eventsAfter = oldest.index
		a.eventBytes -= int(oldest.record.n)
		a.events = a.events[1:]
	}
	a.recent = a.recent[max(0, len(a.recent)-len(a.events)):]
}

// keepEvent appends an event to the feed. record is the encoded eventRecord; the caller may reuse its memory.
func (a *applier) keepEvent(index uint64, record []byte) {
	a.events = append(a.events, storedEvent{index, a.archives.events.add(record), vmOfEvent(record)})
	a.eventBytes += len(record)
	a.sum.add(digestOf(record))
}

// event returns event number i of the feed, counted from the oldest one that is kept. Reading many events is faster if the caller passes
// the same archiveReader each time. For a single event, nil will do.
func (s *state) event(i int, with *archiveReader) *Event {
	if k := i - (len(s.events) - len(s.recent)); k >= 0 {
		return s.recent[k]
	}
	var r eventRecord
	if err := readRecord(with.read(s.events[i].record), &r); err != nil {
		panic("fsm: decoding own state: " + err.Error()) //nolint:forbidigo // it was encoded here, or checked by Restore
	}
	return &r.Event
}

// eventsFrom returns the events of the feed from number i on, see event.
func (s *state) eventsFrom(i int) []*Event {
	old := len(s.events) - len(s.recent)
	if i >= old {
		// The slice has no spare capacity, so appending to it can't overwrite the writer's part of the array.
		return s.recent[i-old : len(s.recent) : len(s.recent)]
	}
	events := make([]*Event, 0, len(s.events)-i)
	var in archiveReader
	for ; i < old; i++ {
		events = append(events, s.event(i, &in))
	}
	return append(events, s.recent...)
}

// eventsSince returns the events after a log index. complete is false if some of them are not kept any more.
func (s *state) eventsSince(index uint64) (events []*Event, complete bool) {
	if index < s.eventsAfter {
		return nil, false
	}
	return s.eventsFrom(sort.Search(len(s.events), func(i int) bool { return s.events[i].index > index })), true
}

// Watch returns a watcher of all changes after the log index from, which may be ahead of the state.
func (s *Store) Watch(from uint64) *Watcher {
	return &Watcher{store: s, seen: from, restored: s.View().restored}
}

// WatchUrgent is Watch for the one watcher that should run first after a change: the one that brings blocks into the kernel. An agent has
// some twenty others, and on two cores their turns would delay each block.
func (s *Store) WatchUrgent(from uint64) *Watcher {
	w := s.Watch(from)
	w.urgent = true
	return w
}

// Watcher iterates over the change feed. It is for one goroutine. It need not be closed, and a slow one delays nobody.
type Watcher struct {
	store    *Store
	seen     uint64 // everything up to this log index was delivered or not requested
	view     uint64 // index of the last View delivered
	restored uint64
	urgent   bool
}

// Next blocks until the state is newer than the one that the watcher has delivered last. It returns the current View, and in order the
// events since the last one. There are none if the new log entries changed nothing.
//
// If the feed does not reach back far enough, it returns ErrCompacted together with the current View, also after a Restore that skipped
// events, led to an older state, or came before the watcher had seen any entry. The caller then starts again from that View, and the next
// call continues after it. Any other error is the context's. The events must not be changed.
func (w *Watcher) Next(ctx context.Context) (*View, []*Event, error) {
	for {
		v := w.store.View()
		restored := v.restored != w.restored
		w.restored = v.restored
		// The watchers of a starting agent begin at an empty state. Each would decode all events of the snapshot, and learn only what its
		// View says.
		if restored && (w.seen == 0 || v.index < w.view) {
			w.seen, w.view = v.index, v.index
			return v, nil, ErrCompacted
		}
		if v.index > w.seen {
			events, complete := v.eventsSince(w.seen)
			w.seen, w.view = v.index, v.index
			if !complete {
				return v, nil, ErrCompacted
			}
			return v, events, nil
		}
		superseded := v.superseded
		if w.urgent {
			superseded = v.urgent
		}
		select {
		case <-superseded:
		case <-ctx.Done():
			return nil, nil, ctx.Err()
		}
	}
}
