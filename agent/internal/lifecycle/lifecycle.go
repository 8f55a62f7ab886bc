// Package lifecycle deletes the objects of features that have ended, as the declarations of their kinds say, and expired exemptions.
package lifecycle

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
)

// New returns a feature that every agent runs. It has a loop on the leader for each kind whose objects can end.
func New() feature.Feature {
	return feature.Feature{Name: "lifecycle", New: func(n feature.Node) feature.Parts {
		coverageLoop, ineffective := ineffectiveExemptions(&n)
		return feature.Parts{
			Leading:  append(newLoops(&n), exemptionLoop(&n), coverageLoop),
			Problems: []feature.Problem{exceptionsFull(&n), ineffective},
		}
	}}
}

func newLoops(n *feature.Node) (loops []feature.Loop) {
	for kind := range objects.Kinds() {
		if kind.Lifecycle.CanEnd() {
			c := collector{node: n, kind: kind}
			loops = append(loops, feature.Loop{Name: kind.Name(), Run: reconcile.Loop{Node: n, Events: c.concerns, Reconcile: c.collect}.Run})
		}
	}
	return loops
}

type collector struct {
	node *feature.Node
	kind *objects.Info
}

// concerns reports whether an event ends an object, or sets the time at which one ends. Most events do neither, and a round reads all
// objects of the kind.
func (c collector) concerns(e *fsm.Event) bool {
	view, rules := c.node.View(), c.kind.Lifecycle
	switch {
	case c.kind.ChangedBy(e):
		return e.Type == fsm.EventObjectChanged && (c.kind.Orphaned(view, e.Object) || !c.kind.Expiry(e.Object).IsZero())
	case e.VM != nil && (rules.EndsOnSale || rules.EndsWithOwner || rules.EndsWithVM && e.Type == fsm.EventVMForgotten):
		return c.anyOrphaned(view, c.kind.OfVM(view, e.VM.ID))
	case e.Block != nil && (rules.EndsWithBlock || rules.EndsWithBlockRecord):
		return c.anyOrphaned(view, c.kind.OfBlock(view, e.Block.ID))
	}
	return false
}

func (c collector) anyOrphaned(view *fsm.View, candidates iter.Seq[*fsm.Object]) bool {
	for o := range candidates {
		if c.kind.Orphaned(view, o) {
			return true
		}
	}
	return false
}

func (c collector) collect(ctx context.Context) (time.Duration, error) {
	view, now := c.node.View(), c.node.Now()
	var ops []fsm.Op
	var next time.Time
	for o := range c.kind.Objects(view) {
		expiry := c.kind.Expiry(o)
		expires := !expiry.IsZero()
		if expires && !expiry.After(now) || c.kind.Orphaned(view, o) {
			ops = append(ops, c.kind.Delete(o.ID, o.Revision))
		} else if expires && (next.IsZero() || expiry.Before(next)) {
			next = expiry
		}
	}
	for batch := range slices.Chunk(ops, fsm.MaxBatchOps) {
		if _, err := c.node.Commit(ctx, "node:"+c.node.ID, batch...); err != nil {
			return reconcile.Idle, fmt.Errorf("deleting objects that have ended: %w", err)
		}
	}
	return min(reconcile.Until(next, c.node.Now()), time.Hour), nil // the fleet's clock may be corrected meanwhile
}
