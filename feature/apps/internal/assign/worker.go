package assign

import (
	"slices"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// WorkerRoute returns how an entry host of an app passes on the packets of a link to a worker. ok is false if it must pass none.
func WorkerRoute(c *state.Catalog, a *state.App, l state.Connection, host string) (route hostapi.WorkerRoute, ok bool) {
	worker := c.LinkedWorker(a, l)
	if worker == nil {
		return route, false
	}
	replica, front, policy := WorkerReplica(c, worker), c.FrontOn(worker, host), c.WorkerPolicy(a, l)
	if replica == nil || front == nil || len(policy.Ports) == 0 {
		return route, false
	}
	return hostapi.WorkerRoute{
		Alias: a.Alias(l), Ports: policy.Ports, Front: front.ID, Address: replica.Address,
		In:  hostapi.RouteLimit{Bits: policy.In.Bits, Packets: policy.In.Packets},
		Out: hostapi.RouteLimit{Bits: policy.Out.Bits, Packets: policy.Out.Packets},
	}, true
}

// WorkerReplica returns the replica that gets a worker's connections, or nil. While one replaces another, the older one keeps them until
// the plan retires it.
func WorkerReplica(c *state.Catalog, worker *state.App) *state.Placement {
	replicas := slices.DeleteFunc(slices.Clone(c.OfApp[worker.ID]), func(p *state.Placement) bool {
		return !isPeer(c, worker, p) || drains(c, worker, p)
	})
	if len(replicas) == 0 {
		return nil
	}
	return slices.MinFunc(replicas, func(x, y *state.Placement) int { return x.Made.Compare(y.Made) })
}
