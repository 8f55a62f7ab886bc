// Package enforcing makes the rules in this node's kernel equal to the replicated state, and confirms which blocks are in force.
package enforcing

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/drops"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
)

type counters = drops.Counters

// prune updates the recorded times and counters after a gap in the change feed: it removes those of forgotten blocks. For changed blocks,
// it records the present time.
func (e *Enforcer) prune(view *fsm.View) {
	if e.startAt.IsZero() {
		return // the state may be older than the times that an earlier agent process recorded
	}
	e.redate(view, e.enforced, anyBlock, time.Now())
	e.forgetCounters(view)
}

// anyBlock accepts every block. The enforcer also stores times for blocks on lists, although it never gives receipts for them.
func anyBlock(*fsm.Block) bool { return true }

// forgetCounters deletes the recorded counters of blocks that no longer exist in the view.
func (e *Enforcer) forgetCounters(view *fsm.View) {
	maps.DeleteFunc(e.final, func(id string, _ enforce.Counter) bool { return forgotten(view, id) })
	maps.DeleteFunc(e.first, func(id string, _ counters) bool { return forgotten(view, id) })
}

// keepCounters records what a block has dropped, before its elements leave the kernel.
func (e *Enforcer) keepCounters(ctx context.Context, b *fsm.Block) {
	if els := e.compiler.ElementsOf(b.ID); len(els) > 0 {
		if counters, err := e.kernel.Counters(ctx, els); err == nil {
			e.final[b.ID] = more(counters, e.first[b.ID])
			e.drops.Ended(b, counters)
		}
	}
}

// startCounters records the counters of the kernel elements that new blocks share with older blocks. These values are subtracted later, so
// that a new block does not report packets that an older block dropped. added has the elements that are new in the kernel, sorted. The
// caller holds mu.
func (e *Enforcer) startCounters(ctx context.Context, events []*fsm.Event, added []enforce.Element) {
	isNew := func(el enforce.Element) bool {
		_, found := slices.BinarySearchFunc(added, el, enforce.Element.Compare)
		return found
	}
	reads := 0
	for _, ev := range events {
		if ev.Type != fsm.EventBlockAdded && ev.Type != fsm.EventBlockStarted || e.knew(ev.Index) {
			continue
		}
		shared := slices.DeleteFunc(e.compiler.ElementsOf(ev.Block.ID), isNew)
		if len(shared) == 0 {
			continue
		}
		if reads++; reads > maxKeptCounters { // the next change of the kernel must not wait until the counters of many new blocks are read
			return
		}
		if now, err := e.kernel.Counters(ctx, shared); err == nil {
			e.first[ev.Block.ID] = now
		}
	}
}

// countedBefore returns the packets and bytes that the elements of a block had dropped before the block began.
func (e *Enforcer) countedBefore(id string) counters {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.first[id]
}

// more returns the packets and bytes that were dropped since the first reading. If a counter is lower than in the first reading, another
// program has reset it.
func more(now, first counters) (sum enforce.Counter) {
	for el, c := range now {
		sum = sum.Plus(c.Since(first[el]))
	}
	return sum
}
