package enforcing

import (
	"context"
	"runtime/trace"
	"slices"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/idscope"
)

// push applies what is pending to the kernel and records the receipt. Until the state has caught up with the leader, it removes only
// elements that cover this node's own protected prefixes.
func (e *Enforcer) push(ctx context.Context, p *pending) error {
	if p.leftover != nil {
		e.compare(p)
	}
	if resets := e.resets(); resets != p.resets { // without a reset of the compiler, the protected prefixes are the same
		if err := e.spare(ctx, p, p.unknown); err != nil {
			return err
		}
		if p.caughtUp { // before that, only this node's own protected prefixes count
			p.resets = resets
		}
	}
	problem, unknownLeft := e.settle(p)
	if p.strays != nil && !overdue(p.view, false) {
		p.strays = nil
	}
	e.mu.Lock()
	guards, unclaimed := e.compiled.Guards, unclaimedTaps(p.want, e.compiled)
	gateways := e.compiled.GatewayMACs
	p.localCalls = e.localCalls.compiled
	visited, answering := e.compiler.ShowsPage(), e.compiler.Answers()
	e.mu.Unlock()
	d := enforce.Delta{Index: max(p.view.Index(), p.floor)}
	if unknownLeft {
		d.Index = p.floor // so that these elements count as unknown after the agent's next start, too
	}
	d.Add = make([]enforce.Element, 0, len(p.want))
	p.keptTaps = map[string]bool{}
	kept := map[enforce.Treatment]bool{} // treatments of elements that stay although the state does not want them
	for el := range p.unknown {
		kept[el.Treatment] = true
	}
	postponed := map[enforce.Element]bool{} // what remains of p.want after this change
	for el, add := range p.want {
		switch {
		case add:
			d.Add = append(d.Add, el)
		case p.caughtUp && !unclaimed[el.Tap] && !p.strays[el], el.Overlaps(guards), el.MAC != fsm.MAC{} && slices.Contains(gateways, el.MAC):
			d.Remove = append(d.Remove, el)
		default:
			kept[el.Treatment], postponed[el] = true, false
			if el.Tap != "" && !helps(el.Treatment) {
				p.keptTaps[el.Tap] = true
			}
		}
	}
	// The kernel refuses a whole transaction that deletes a chain in use. An element that has only a treatment stands for the chain.
	d.Remove = slices.DeleteFunc(d.Remove, func(el enforce.Element) bool {
		inUse := el.Treatment != "" && kept[el.Treatment] && el == enforce.Element{Treatment: el.Treatment}
		if inUse {
			postponed[el] = false
		}
		return inUse
	})
	trace.Log(ctx, "block", "compiled")
	if e.answers != nil && (answering || p.caughtUp) { // an outdated state may lack blocks that the kernel has
		e.answers(answering)
	}
	if visited {
		e.page.set(true)
	}
	if err := e.kernel.Apply(ctx, d); err != nil {
		return err
	}
	trace.Log(ctx, "block", "in the kernel")
	if !visited {
		e.page.set(false)
	}
	e.awaitSending(d.Add)
	p.want = postponed // a new map: the old one keeps the size of the largest change, and each push would walk through all of it
	e.tellFreed(d.Remove)
	if !p.caughtUp {
		e.mu.Lock()
		defer e.mu.Unlock()
		if e.added.At.IsZero() {
			e.added.At = time.Now()
		}
		e.added.Index = p.view.Index()
		return nil
	}
	e.tellBlocked()
	e.record(p, problem)
	now := e.clock()
	for _, at := range p.stamps {
		e.metrics.commit.Observe(max(0, now.Sub(at).Seconds())) // may be negative: the clocks' offset is known to a few milliseconds
	}
	p.events, p.stamps = nil, p.stamps[:0]
	return nil
}

func (e *Enforcer) tellBlocked() {
	e.mu.Lock()
	change := e.compiler.TakeBlockedVMs()
	e.mu.Unlock()
	if e.blocked != nil {
		e.blocked(change)
	}
}

// overdue reports whether a pending block should have started by this node's clock. An earlier agent process may have started it without a
// leader; then the kernel must keep it until the leader starts it. If onList is set, only blocks on lists count, otherwise only the others.
func overdue(v *fsm.View, onList bool) bool {
	now := time.Now()
	for b := range v.Due() {
		if b.Due().After(now) {
			return false
		}
		if b.State == fsm.BlockPending && (b.Target.List != "") == onList {
			return true
		}
	}
	return false
}

// unclaimedTaps returns the interfaces in want that must not be removed yet. Before the hypervisor's first report, the blocked VM may still
// use its interface, unless that is known to belong to another VM.
func unclaimedTaps(want map[enforce.Element]bool, l enforce.Local) map[string]bool {
	if l.Reported {
		return nil
	}
	taps := map[string]bool{}
	for el, add := range want {
		followsFromState := l.ProxmoxPrefix != "" && idscope.LastProxmoxTap(el.Tap) != ""
		if !add && el.Tap != "" && !followsFromState {
			taps[el.Tap] = true
		}
	}
	if len(taps) == 0 {
		return nil
	}
	for _, nics := range l.NICs.All() {
		for _, n := range nics {
			delete(taps, n.Tap)
		}
	}
	return taps
}

// appendStamps appends the time of each log entry in events, up to a limit.
func appendStamps(list []time.Time, events []*fsm.Event) []time.Time {
	const maxStamps = 1_000
	for i := range events {
		if (i == 0 || events[i].Index != events[i-1].Index) && len(list) < maxStamps {
			list = append(list, events[i].Time)
		}
	}
	return list
}

// tellFreed reports the MAC addresses that the kernel no longer drops, and those of the NICs whose taps it no longer drops.
func (e *Enforcer) tellFreed(removed []enforce.Element) {
	var macs []fsm.MAC
	taps := map[string]bool{}
	for _, el := range removed {
		switch {
		case helps(el.Treatment):
		case el.Tap != "":
			taps[el.Tap] = true
		case el.MAC != fsm.MAC{}:
			macs = append(macs, el.MAC)
		}
	}
	if len(taps) > 0 {
		view := e.store.View()
		for id, nics := range e.Guests() {
			for _, n := range nics {
				if taps[n.Tap] && n.MAC != (fsm.MAC{}) && !view.ExclusiveMAC(id, n) {
					macs = append(macs, n.MAC)
				}
			}
		}
	}
	if len(macs) > 0 && e.freed != nil {
		e.freed(macs)
	}
}
