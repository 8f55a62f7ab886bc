package enforcing

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

// pending has the changes that the loop still has to write to the kernel, or that have no receipt yet.
type pending struct {
	view       *fsm.View                // nil before the first one was compiled
	early      *fsm.View                // the newest view that came before Begin was called
	events     []*fsm.Event             // since the last receipt
	want       map[enforce.Element]bool // true: to add, false: to remove
	leftover   unknownElements          // elements that the kernel had at the start; nil once they were compared with the state
	spared     []netip.Prefix           // protected prefixes of this node that were cut out of leftover
	strays     map[enforce.Element]bool // elements of leftover that are to be removed, but not while a block is overdue
	floor      uint64                   // log index that the kernel enforced at the start
	unknown    unknownElements          // elements of leftover that must stay, because this state may not know their blocks
	resets     int                      // value of compiler.Resets() when protected prefixes were last removed from unknown
	keptTaps   map[string]bool          // interfaces that the kernel cuts off although no block says so
	caughtUp   bool
	localCalls uint64      // calls of SetLocal that this change takes into account
	received   time.Time   // when the present change of the state was received; zero for all other steps
	stamps     []time.Time // times of the log entries since the last receipt, for the metric of latency
}

// Run enforces the state until ctx ends. The kernel keeps its rules after Run.
func (e *Enforcer) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { e.watch(ctx) }) // in a goroutine of its own, because no block may wait for a check of many elements
	wg.Go(func() { e.page.run(ctx) })
	wg.Go(func() { e.times.keep(ctx, e.timesToSave) })
	p := pending{want: map[enforce.Element]bool{}, unknown: unknownElements{}, leftover: e.adopted.Elements, floor: e.adopted.Index}
	e.adopted.Elements = nil
	changed := func(b batch) {
		if !e.hasBegun() {
			p.early = b.view
			return
		}
		p.received, p.early = time.Now(), nil
		p.view, p.events = b.view, append(p.events, b.events...)
		if p.caughtUp {
			p.stamps = appendStamps(p.stamps, b.events)
		}
		e.merge(&p, e.compile(ctx, b))
	}
	e.runLoop(ctx, callbacks{
		changed: changed,
		local: func() {
			switch {
			case p.view != nil:
				e.merge(&p, e.compile(ctx, batch{view: p.view}))
			case p.early != nil:
				changed(batch{view: p.early, reset: true})
			}
		},
		caughtUp: func() { p.caughtUp = true },
		step:     func(ctx context.Context) error { return e.step(ctx, &p) },
		failed:   func(err error) { e.fail("apply", err) },
	})
	cancel()
	wg.Wait()
	e.times.save(e.timesToSave(true)) // as one document
	return nil
}

// Begin lets Run change the kernel. Call it when this node's own addresses are known: compiling the state first without them and then with
// them would delay everything. Call it also if the addresses can't be read, because blocks must not wait for that.
func (e *Enforcer) Begin() {
	e.mu.Lock()
	e.begun = true
	e.mu.Unlock()
	loop.Wake(e.localCh)
}

func (e *Enforcer) hasBegun() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.begun
}

// step writes the pending changes to the kernel. While the kernel enforces a newer state than this node has, step only removes this node's
// own protected prefixes from the kernel's elements.
func (e *Enforcer) step(ctx context.Context, p *pending) error {
	received := p.received
	p.received = time.Time{}
	switch {
	case p.view == nil:
		return nil
	case !p.caughtUp && p.view.Index() < p.floor:
		return e.spareOwn(ctx, p)
	}
	if err := e.push(ctx, p); err != nil {
		return err
	}
	if !received.IsZero() {
		e.metrics.latency.Observe(time.Since(received).Seconds())
	}
	return nil
}

func (e *Enforcer) compile(ctx context.Context, b batch) enforce.Delta {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.compiled, e.localCalls.compiled = e.local, e.localCalls.made
	lifts := 0
	for _, ev := range b.events {
		switch ev.Type {
		case fsm.EventBlockLifted, fsm.EventBlockEnded:
			if lifts++; lifts <= maxKeptCounters {
				e.keepCounters(ctx, ev.Block)
			}
		case fsm.EventBlockForgotten:
			delete(e.final, ev.Block.ID)
			delete(e.first, ev.Block.ID)
		default: // only the end of a block needs its counters
		}
	}
	if b.reset {
		e.prune(b.view)
		return e.compiler.Reset(b.view, e.local)
	}
	delta := e.compiler.Update(b.view, b.events, e.local)
	e.startCounters(ctx, b.events, delta.Add)
	return delta
}

// merge adds a change to what is pending. Until the kernel has been compared with the state it does nothing, because that comparison takes
// all changes into account.
func (e *Enforcer) merge(p *pending, d enforce.Delta) {
	if p.leftover != nil {
		return
	}
	for _, el := range d.Remove {
		if !slices.Contains(e.canary, el) {
			p.want[el] = false
		}
	}
	for _, el := range d.Add {
		p.want[el] = true
	}
}
