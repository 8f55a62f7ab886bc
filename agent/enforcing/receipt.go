package enforcing

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/drops"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
)

// record notes that the kernel enforces the state of p.view.
func (e *Enforcer) record(p *pending, problem string) {
	now := time.Now()
	e.mu.Lock()
	defer e.mu.Unlock()
	first := e.startAt.IsZero()
	e.date(p.view, p.events, anyBlock, now)
	if first {
		e.forgetCounters(p.view)
	}
	if problem != "" && problem != e.problem {
		e.log.Warn(problem)
	}
	e.problem, e.keptTaps = problem, p.keptTaps
	e.metrics.elements.Set(float64(e.compiler.Len()))
	e.setEmpty(e.compiler.Len()+len(p.unknown)+len(p.want) == 0)
	if e.localCalls.enforced < p.localCalls {
		e.localCalls.enforced = p.localCalls
		e.advance()
	}
	e.reach(p.view.Index(), e.metrics.enforced)
}

func (e *Enforcer) fail(what string, err error) {
	e.metrics.failures.Inc()
	e.log.Error("the kernel is behind the state; trying again", "step", what, "err", err)
	e.behind(what + ": " + err.Error())
}

// uncounted is a receipt without the counters of its elements.
type uncounted struct {
	fsm.BlockReport
	elements []enforce.Element
	first    counters
}

// receipts returns the receipts of blocks that are not on lists, with one query to the kernel. An error only means that the counters could
// not be read.
func (e *Enforcer) receipts(ctx context.Context, blocks []*fsm.Block) (all []fsm.BlockReport, err error) {
	elements := map[enforce.Element]bool{} // blocks can share them
	drafts := make([]uncounted, len(blocks))
	for i, b := range blocks {
		drafts[i] = e.draftReceipt(b)
		for _, el := range drafts[i].elements {
			elements[el] = true
		}
	}
	var now counters
	if len(elements) > 0 {
		now, err = e.kernel.Counters(ctx, slices.Collect(maps.Keys(elements)))
	}
	all = make([]fsm.BlockReport, len(blocks))
	for i, d := range drafts {
		if all[i] = d.BlockReport; len(d.elements) == 0 {
			continue
		}
		own := make(counters, len(d.elements))
		for _, el := range d.elements {
			if c, found := now[el]; found {
				own[el] = c
			}
		}
		c := more(own, d.first)
		all[i].Packets, all[i].Bytes = c.Packets, c.Bytes
	}
	return all, err
}

// draftReceipt returns what is known about a block without asking the kernel.
func (e *Enforcer) draftReceipt(b *fsm.Block) uncounted {
	e.mu.Lock()
	r := fsm.BlockReport{Enforced: !e.startAt.IsZero() && e.enforced >= b.Index, Index: e.enforced, At: e.startAt}
	if e.startAt.IsZero() && b.State == fsm.BlockActive { // not caught up yet: the kernel has all blocks up to e.added.Index
		r = fsm.BlockReport{Enforced: e.added.Index >= b.Index, Index: e.added.Index, At: e.added.At}
	}
	if known, ok := e.receiptOf(b); ok {
		r.Index, r.At = known.Index, known.At
	}
	els, c, first := e.compiler.ElementsOf(b.ID), e.final[b.ID], e.first[b.ID]
	local, kept, unknown := e.local, e.keptTaps, ""
	if (b.State.Over() || b.Paused()) && len(e.unknown) > 0 {
		for _, el := range e.compiler.Needs(b) {
			if _, present := e.unknown[el]; present && !e.compiler.Contains(el) {
				unknown = el.String() + " is still blocked, because the kernel blocked it before the fleet was recovered; block it again and lift that block"
				break
			}
		}
	}
	e.mu.Unlock()
	if len(els) > 0 {
		loose := e.loose()
		r.Open = cmp.Or(openNICs(e.store.View(), b, e.indexOf(local.NICs).doubtful(loose), loose), keptNIC(e.store.View(), b, local.Node, kept))
	} else {
		r.Open = cmp.Or(unknown, keptNIC(e.store.View(), b, local.Node, kept), unidentified(e.store.View(), b, local.Node))
	}
	r.Open = cmp.Or(r.Open, openDevices(e.store.View(), b, local))
	r.Enforced = r.Enforced && r.Open == ""
	r.Packets, r.Bytes = c.Packets, c.Bytes
	return uncounted{r, els, first}
}

// Series returns what was dropped in each step of the last hour and of the last day. The caller must run it.
func (e *Enforcer) Series() *drops.Series { return e.series }

// ready reports whether the kernel has matched the state once, and the hypervisor has reported all VMs.
func (e *Enforcer) ready() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return !e.startAt.IsZero() && e.local.Reported
}

// elementsOf returns the kernel elements of a block.
func (e *Enforcer) elementsOf(id string) []enforce.Element {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.compiler.ElementsOf(id)
}

// CountElements returns how many kernel elements a block needs while it is in force.
func (e *Enforcer) CountElements(b *fsm.Block) int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.compiler.Needs(b))
}

// listed returns what a block on a list has dropped since the agent started.
func (e *Enforcer) listed(id string) enforce.Counter {
	if e.lists == nil {
		return enforce.Counter{}
	}
	return e.lists.Dropped(id)
}
