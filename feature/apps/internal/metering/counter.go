// Package metering counts what apps use, and writes it into monthly ledgers for bills.
package metering

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	countEvery = 10 * time.Second // as often as hosts report
	writeEvery = time.Hour
	// A new leader also counts the time that the previous one has not written, up to longestGap.
	longestGap = 2 * writeEvery
	lastWrite  = 4 * time.Second // covers an election, and no more, because an agent that stops waits for the last write
)

// Counter runs on the leader. It counts what apps use, and writes that into the replicated state once an hour and when the leadership
// ends. If a leader dies, its successor counts the time that was not written yet for all copies that still run. What they have sent in
// that time is not billed.
type Counter struct {
	node     feature.Node
	contacts *live.Tracker
	until    time.Time       // usage before this time is counted
	sent     map[pair]uint64 // bytes from a back, as a front has last reported them
	written  time.Time

	lock    sync.Mutex
	pending map[ledgerOf]*pendingUsage
}

// pendingUsage is what is not in a ledger yet, as far as this node knows.
type pendingUsage struct {
	name, owner string // of the host, which may be removed before this is written
	entries     []state.Entry
	// tried has the entries of a write whose outcome is unknown. The write succeeded if the ledger's Until equals the field at.
	tried []state.Entry
	at    time.Time
}

// NewCounter returns a counter without pending usage.
func NewCounter(n feature.Node, hosts *live.Tracker) *Counter {
	c := &Counter{node: n, contacts: hosts}
	c.Begin()
	return c
}

// Begin forgets what this node counted when it led before: others have led since.
func (c *Counter) Begin() {
	c.lock.Lock()
	defer c.lock.Unlock()
	c.until, c.sent, c.pending = time.Time{}, map[pair]uint64{}, map[ledgerOf]*pendingUsage{}
}

type pair struct{ front, back string } // ids of places

// Run counts until ctx ends.
func (c *Counter) Run(ctx context.Context) error {
	c.Begin()
	c.written = c.node.Now()
	defer c.writeLast(ctx)
	if c.hasWork(c.node.View()) && !loop.Sleep(ctx, countEvery) { // the leader before may still be writing
		return nil
	}
	return reconcile.Loop{Node: &c.node, Every: countEvery, While: c.hasWork, Retry: countEvery, Reconcile: c.round}.Run(ctx)
}

func (c *Counter) round(ctx context.Context) (time.Duration, error) {
	p := &live.Snapshot{Contacts: c.contacts.Reported(ctx), Catalog: state.ReadAll(c.node.View()), Now: c.node.Now()}
	if ctx.Err() != nil { // this node has stopped leading, so reports may be missing
		return reconcile.Idle, ctx.Err()
	}
	c.Count(p)
	if p.Now.Sub(c.written) < writeEvery {
		return reconcile.Idle, nil
	}
	// What fails is written with the next hour. A write with an unknown outcome may still be applied, and a quick retry would bill it twice.
	c.written = p.Now
	return reconcile.Idle, c.Write(ctx)
}

// writeLast writes what is pending after ctx has ended.
func (c *Counter) writeLast(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastWrite)
	defer cancel()
	if err := c.Write(ctx); err != nil {
		c.node.Log.Warn("the last usage of apps was not written", "error", err)
	}
}

// hasWork reports whether there is something to count or to write.
func (c *Counter) hasWork(view *fsm.View) bool {
	c.lock.Lock()
	defer c.lock.Unlock()
	return len(c.pending) > 0 || live.AnyHost(view)
}

// lastWritten returns the time from which a new leader counts.
func (c *Counter) lastWritten(now time.Time) time.Time {
	last := now.Add(-longestGap)
	view := c.node.View()
	for o := range state.Ledgers.Objects(view) {
		if l := state.ReadLedger(view, o); l.Until.After(last) {
			last = l.Until
		}
	}
	return last
}

// Count adds what was used since the last call.
func (c *Counter) Count(p *live.Snapshot) {
	c.lock.Lock()
	defer c.lock.Unlock()
	if c.until.IsZero() {
		c.until = c.lastWritten(p.Now)
	}
	for _, place := range p.Places {
		a := p.Apps[place.App]
		if a == nil || place.Front {
			continue
		}
		sent, up := c.seen(p, place)
		u := hostapi.Usage{Sent: sent}
		from := c.until
		if place.Made.After(from) {
			from = place.Made
		}
		if hours := p.Now.Sub(from).Hours(); hours > 0 && up && p.Runs(place) {
			u.CoreHours, u.MemoryHours = place.Limits.CPU*hours, float64(place.Limits.Memory)/(1<<30)*hours
		}
		if u != (hostapi.Usage{}) {
			of := ledgerOf{MonthOf(p.Now), place.Host}
			pending := c.pending[of]
			if pending == nil {
				pending = &pendingUsage{}
				c.pending[of] = pending
			}
			if h := p.Hosts[place.Host]; h != nil {
				pending.name, pending.owner = h.Name, h.Owner
			}
			pending.entries = book(pending.entries, state.Entry{App: a.ID, Account: a.Account, Usage: u})
		}
	}
	c.until = p.Now
	maps.DeleteFunc(c.sent, func(both pair, _ uint64) bool { return p.Places[both.front] == nil || p.Places[both.back] == nil })
}

// seen returns what the fronts of a back say: how much the back has sent since the last call, and whether a front reaches it.
func (c *Counter) seen(p *live.Snapshot, back *state.Placement) (sent uint64, up bool) {
	for _, f := range p.OfApp[back.App] {
		if !f.Front || !p.Heard(f.Host) {
			continue
		}
		for _, b := range p.Contacts[f.Host].Places[f.ID].Backs {
			if b.ID != back.ID {
				continue
			}
			up = up || b.Up
			both := pair{f.ID, b.ID}
			last, known := c.sent[both]
			if !known && !back.Made.After(c.until) {
				last = b.Sent // the leader before has counted it
			}
			if b.Sent < last { // the front's process was started again
				last = 0
			}
			sent += b.Sent - last
			c.sent[both] = b.Sent
		}
	}
	return sent, up
}
