// Package networks keeps the list of private and shared networks, by which the fleet knows whether an address means the same machine on
// all nodes. See fsm.Network. It also lifts bans of addresses that are no longer outside the fleet.
package networks

import (
	"context"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
)

const (
	retryPause = 5 * time.Second
)

// New returns the feature.
func New() feature.Feature {
	return feature.Feature{Name: "networks", Commands: &commands{}, New: func(n feature.Node) feature.Parts {
		return feature.Parts{
			Loops:   []feature.Loop{{Name: "own networks", Run: func(ctx context.Context) error { return report(ctx, &n) }}},
			Leading: []feature.Loop{{Name: "bans", Run: func(ctx context.Context) error { return liftBansOfVMs(ctx, &n) }}},
			Routes:  routes(),
		}
	}}
}

// report adds this node's own networks and the private ranges to the list, once after each start of the agent. It returns when ctx ends.
func report(ctx context.Context, n *feature.Node) error {
	select {
	case <-ctx.Done():
		return nil
	case <-n.CaughtUp:
	}
	round := func(ctx context.Context) (time.Duration, error) { return reconcile.Idle, addMissing(ctx, n) }
	return reconcile.Loop{Node: n, Retry: retryPause, Reconcile: round}.Run(ctx)
}
