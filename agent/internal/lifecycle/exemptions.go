package lifecycle

import (
	"context"
	"fmt"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
)

// exemptionLoop removes exemptions at their end. Paused blocks don't depend on it: they return at their own due times.
func exemptionLoop(n *feature.Node) feature.Loop {
	concerns := func(e *fsm.Event) bool { return e.Exemption != nil && !e.Exemption.EndsAt.IsZero() }
	round := func(ctx context.Context) (time.Duration, error) {
		view, now := n.View(), n.Now()
		var ops []fsm.Op
		var next time.Time
		for e := range view.Exemptions() {
			switch {
			case e.EndsAt.IsZero():
			case !e.EndsAt.After(now):
				if op, stored := view.EndOp(e.ID, e.Revision).(fsm.EndExemption); stored { // objects have their own loop
					ops = append(ops, op)
				}
			case next.IsZero() || e.EndsAt.Before(next):
				next = e.EndsAt
			}
		}
		if err := reconcile.WriteEach(ctx, n, ops); err != nil {
			return reconcile.Idle, fmt.Errorf("removing exemptions that have ended: %w", err)
		}
		return min(reconcile.Until(next, n.Now()), time.Hour), nil // the fleet's clock may be corrected meanwhile
	}
	return feature.Loop{Name: "exemption", Run: reconcile.Loop{Node: n, Events: concerns, Reconcile: round}.Run}
}

func exceptionsFull(n *feature.Node) feature.Problem {
	return feature.Problem{
		Code: "exceptions_full", Severity: fsm.Warning,
		Advice: "The newest exemptions may have no effect on this block. List them with palisade exemption ls --block ID, and end some.",
		Look: func(time.Time) string {
			if b := n.View().BlockWithoutRoom(); b != nil {
				return fmt.Sprintf("block %s on %s has %d exceptions, and no room for more", b.ID, b.Target, len(b.Exceptions()))
			}
			return ""
		},
	}
}
