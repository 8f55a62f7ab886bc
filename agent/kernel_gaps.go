package agent

import (
	"context"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/kernelgaps"
)

// publishKernelGaps returns the built-in feature that tells the fleet which kinds of blocks this kernel lacks.
func publishKernelGaps(missing func() []fsm.Kind) feature.Feature {
	return feature.Feature{Name: "kernelgaps", New: func(n feature.Node) feature.Parts {
		round := func(ctx context.Context) (time.Duration, error) {
			return reconcile.Idle, reconcile.WriteEach(ctx, &n, kernelgaps.Publish(n.View(), n.ID, missing()))
		}
		publish := func(ctx context.Context) error {
			select {
			case <-n.CaughtUp:
			case <-ctx.Done():
				return nil
			}
			concerns := func(e *fsm.Event) bool { return e.Fleet != nil || e.Node != nil }
			return reconcile.Loop{Node: &n, Events: concerns, Reconcile: round}.Run(ctx)
		}
		return feature.Parts{Loops: []feature.Loop{{Name: "publish", Run: publish}}}
	}}
}
