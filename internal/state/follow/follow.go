// Package follow lets periodic work read the change feed without waiting, so that a round costs as much as has changed since the last one,
// however large the state is. The zero values of its types are ready to use. They are not safe for concurrent use.
package follow

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/palisade/palisade/fsm"
)

// noWait is a context that has ended, with which Watcher.Next returns at once.
var noWait = func() context.Context { //nolint:gochecknoglobals // never changes
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}()

// Feed remembers how far its owner has read the change feed.
type Feed struct {
	view    *fsm.View
	watcher *fsm.Watcher
}

// Poll returns the current state, and the events since the last call. The arguments are the methods View and Watch of a store.
//
// If reset is true, the caller must read the whole state instead of the events. That happens at the first call, after a gap in the feed or
// a restore, and after every change if watch is nil.
func (f *Feed) Poll(current func() *fsm.View, watch func(uint64) *fsm.Watcher) (view *fsm.View, events []*fsm.Event, reset bool) {
	view = current()
	if view == f.view {
		return view, nil, false
	}
	f.view = view
	if watch == nil {
		return view, nil, true
	}
	first := f.watcher == nil
	if first { // a watcher notices the restore of an older state only after it has delivered a view
		f.watcher = watch(max(view.Index(), 1) - 1)
	}
	view, events, err := f.watcher.Next(noWait)
	f.view = cmp.Or(view, f.view)
	return f.view, events, first || err != nil || slices.ContainsFunc(events, func(e *fsm.Event) bool { return e.Fleet != nil })
}

// Changed is Poll for a caller that only needs to know whether there may have been a relevant event.
func (f *Feed) Changed(current func() *fsm.View, watch func(uint64) *fsm.Watcher, relevant func(*fsm.Event) bool) (*fsm.View, bool) {
	view, events, reset := f.Poll(current, watch)
	return view, reset || slices.ContainsFunc(events, relevant)
}

// Blocks is an index of a few blocks among many.
type Blocks struct {
	feed Feed
	ids  map[uint64]string // by number
}

// Select returns the current state, and its blocks that match, the oldest first. match must be the same function in every call, and depend
// only on the block.
func (x *Blocks) Select(current func() *fsm.View, watch func(uint64) *fsm.Watcher, match func(*fsm.Block) bool) (*fsm.View, []*fsm.Block) {
	add := func(b *fsm.Block) {
		if b != nil && match(b) {
			number, _ := fsm.ParseBlockID(b.ID)
			x.ids[number] = b.ID
		}
	}
	view, events, reset := x.feed.Poll(current, watch)
	if reset {
		x.ids = map[uint64]string{}
		for b := range view.Blocks("") {
			add(b)
		}
	}
	for _, e := range events {
		add(e.Block)
	}
	var blocks []*fsm.Block
	for _, number := range slices.Sorted(maps.Keys(x.ids)) {
		if b, exists := view.Block(x.ids[number]); exists && match(b) {
			blocks = append(blocks, b)
		} else {
			delete(x.ids, number)
		}
	}
	return view, blocks
}
