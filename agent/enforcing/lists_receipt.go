package enforcing

import (
	"context"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
)

// count reads how many packets the kernel dropped for each address since the last call, and adds them to the counters of all blocks whose
// lists have the address.
func (e *Lists) count(ctx context.Context, w *listWork) {
	if w.brought == nil || w.brought.Empty() {
		return
	}
	hits, err := e.kernel.Hits(ctx)
	if err != nil {
		if ctx.Err() == nil {
			e.log.Warn("can't read what lists dropped", "err", err)
		}
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, h := range hits {
		d := fsm.In
		if h.Source {
			d = fsm.Out
		}
		for id := range w.brought.Blocking(h.Address, d) {
			e.dropped[id] = e.dropped[id].Plus(enforce.Counter{Packets: h.Packets, Bytes: h.Bytes})
		}
	}
}

// record records that the kernel has the lists of the view. kept says why it still has older lists as well, "" if it has none.
func (e *Lists) record(w *listWork, kept string) {
	now := time.Now()
	index := w.view.Index()
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.startAt.IsZero() && w.floor == 0 {
		e.distrust() // the kernel contained no lists when this agent started
	}
	e.date(w.view, w.events, onList, now)
	for _, ev := range w.events {
		if ev.Type == fsm.EventBlockForgotten {
			delete(e.dropped, ev.Block.ID)
		}
	}
	w.events = nil
	if kept != "" && kept != e.problem {
		e.log.Warn(kept)
	}
	e.problem, e.kept, e.hasLists = kept, kept, w.brought != nil && !w.brought.Empty()
	e.reach(index, e.metrics.enforced)
}

func onList(b *fsm.Block) bool { return b.Target.List != "" }

func (e *Lists) fail(err error) {
	e.metrics.failures.Inc()
	e.log.Error("lists in the kernel are behind the state; trying again", "err", err)
	e.behind(err.Error())
	e.drift.Failed(err)
}

// Dropped returns what a block on a list has dropped since the agent started.
func (e *Lists) Dropped(block string) enforce.Counter {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.dropped[block]
}

// Receipt returns the receipt of a block on a list. The block is in force if the kernel has the content that the list has in the view.
func (e *Lists) Receipt(v *fsm.View, b *fsm.Block) fsm.BlockReport {
	index := b.Index
	if l, _, ok := v.List(b.Target.List); ok && !b.State.Over() {
		index = max(index, l.Revision)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	c := e.dropped[b.ID]
	r := fsm.BlockReport{Enforced: !e.startAt.IsZero() && e.enforced >= index, Index: e.enforced, At: e.startAt,
		Packets: c.Packets, Bytes: c.Bytes}
	if known, ok := e.receiptOf(b); ok {
		r.At = known.At
	}
	switch {
	case b.State.Over(), b.Paused():
		r.Open = e.kept
	case b.State == fsm.BlockActive && e.local != nil:
		r.Open = unlisted(e.local.NICs.All(), e.devicesSet, e.loose())
	}
	r.Enforced = r.Enforced && r.Open == ""
	return r
}

// open returns for which VMs of this node the blocked lists have no effect, or "".
func (e *Lists) open() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.hasLists || e.local == nil {
		return ""
	}
	return unlisted(e.local.NICs.All(), e.devicesSet, e.loose())
}

// anyOnList reports whether one of the blocks is on a list.
func anyOnList(v *fsm.View, ids []string) bool {
	for _, id := range ids {
		if b, ok := v.Block(id); ok && b.Target.List != "" {
			return true
		}
	}
	return false
}
