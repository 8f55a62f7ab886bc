// Package idle lets the periodic loop of a feature sleep while the feature is not in use.
package idle

import (
	"context"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/loop"
)

// Pacer times the rounds of one loop. It leaves out a round only if the previous round saw the same state, and that state needs no work.
// So there is always a first round, and one more after the last object was deleted. It is not safe for concurrent use.
type Pacer struct {
	node   *feature.Node
	needed func(*fsm.View) bool
	origin time.Time // from which the ticks are counted
	seen   *fsm.View // the state before the previous round
}

// NewPacer returns a Pacer. needed reports whether the loop may have work although the state does not change. It is called between rounds,
// in the loop's goroutine. Once it has returned false, only a change of the state wakes the loop.
func NewPacer(n *feature.Node, needed func(*fsm.View) bool) *Pacer {
	return &Pacer{node: n, needed: needed, origin: time.Now().Truncate(loop.BaseTick)}
}

// Tick waits until a round is needed, and then for the next multiple of period. It returns false when ctx ends. Ticks count from the
// creation of the Pacer, so that nodes do not all call a peer at the same moment.
func (p *Pacer) Tick(ctx context.Context, period time.Duration) bool {
	p.awaitWork(ctx)
	elapsed := (time.Since(p.origin)%period + period) % period // the clock may have been set back
	loop.Sleep(ctx, period-elapsed)
	p.seen = p.node.View()
	return ctx.Err() == nil
}

// Sleep waits for pause, and then until a round is needed. It returns false when ctx ends.
func (p *Pacer) Sleep(ctx context.Context, pause time.Duration) bool {
	loop.Sleep(ctx, pause)
	p.awaitWork(ctx)
	p.seen = p.node.View()
	return ctx.Err() == nil
}

// awaitWork returns at once if a round is needed, and otherwise at the next change of the state. Any change counts: a filter would run for
// every write, while this costs at most one round in a period.
func (p *Pacer) awaitWork(ctx context.Context) {
	if p.seen == nil || p.needed(p.seen) {
		return
	}
	changes := p.node.Watch(p.seen.Index())
	if p.node.View() == p.seen { // the watcher does not report an older state that was restored before Watch
		_, _, _ = changes.Next(ctx) // lost events are a change, too
	}
}

// HasObjects returns a function that reports whether the state has an object of one of the kinds.
func HasObjects(kinds ...string) func(*fsm.View) bool {
	return func(view *fsm.View) bool {
		for _, kind := range kinds {
			for range view.Objects(kind) {
				return true
			}
		}
		return false
	}
}
