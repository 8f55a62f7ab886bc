package apps

import (
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/assign"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
)

// workerLink returns a link to the worker that a request names, without ports. Another account's app counts as missing.
func workerLink(v *fsm.View, a *state.App, r apitypes.LinkRequest) (state.Connection, error) {
	l := state.Connection{Name: r.HostName(), Worker: strings.TrimPrefix(r.VM, apitypes.WorkerPrefix)}
	switch worker, known := state.Apps.Get(v, l.Worker); {
	case a.Account == "":
		return l, fmt.Errorf("%w (it has none), nor one of its workers; give the app an --account", errNotOwnVM)
	case !known || worker.Account != a.Account:
		return l, fmt.Errorf("%w (%s), nor one of its workers", errNotOwnVM, a.Account)
	case l.Worker == a.ID:
		return l, errors.New("is this app, which reaches itself at localhost")
	case !worker.Worker:
		return l, errors.New("is an app with visitors; only an app that was created with --worker can be connected")
	case worker.Backs != 1:
		return l, fmt.Errorf("has %d replicas; only a worker with one replica can be connected", worker.Backs)
	case r.Address.IsValid():
		return l, fmt.Errorf("is a worker, which has no address to choose; write %s:%d", r.VM, r.Port)
	}
	return l, nil
}

// checkWorkerLinks refuses a second replica of a linked worker.
func checkWorkerLinks(v *fsm.View, a *state.App, b *apitypes.AppRequest) error {
	if a.Worker && b.Backs > 1 {
		for o, client := range state.Apps.Each(state.Apps.OfAccount(v, a.Account)) {
			if slices.Contains(client.LinkedWorkers(), a.ID) {
				return api.RefuseField("body.backs", b.Backs, "must be 1 while the app %s is connected to this worker", o.ID)
			}
		}
	}
	return nil
}

// workerLinkStatus needs a snapshot that has both the app and the worker.
func workerLinkStatus(p *live.Snapshot, a *state.App, l state.Connection) apitypes.AppLink {
	shown := apitypes.AppLink{Name: l.Name, Worker: l.Worker, Address: netip.IPv4Unspecified(), Ports: l.Ports, State: "waiting"}
	if a.Network.IsValid() {
		shown.Address = a.Alias(l)
	}
	worker := p.LinkedWorker(a, l)
	if worker == nil {
		shown.Reason = "the account runs no worker " + l.Worker
		return shown
	}
	shown.From, shown.Reason = worker.Network, workerLinkFault(p, a, l)
	switch {
	case len(p.WorkerPolicy(a, l).Ports) < len(l.Ports):
		shown.State, shown.Reason = "blocked", "the account or one of these ports is blocked"
	case shown.Reason == "":
		shown.State = "ready"
	}
	return shown
}

// workerLinkFault says why a link does not work through every running entry host of the app; "" if it does.
func workerLinkFault(p *live.Snapshot, a *state.App, l state.Connection) string {
	replica := assign.WorkerReplica(p.Catalog, p.LinkedWorker(a, l))
	if replica == nil || !p.Runs(replica) {
		return "the worker does not run"
	}
	fault := "the app has no entry host yet"
	for _, place := range p.OfApp[a.ID] {
		if p.Outdated(a, place) {
			return outdatedHost
		}
		if !place.Front || !p.Runs(place) {
			continue
		}
		route, ok := assign.WorkerRoute(p.Catalog, a, l, place.Host)
		if !ok || !slices.ContainsFunc(p.LastReport(place).Workers, func(r hostapi.WorkerRoute) bool { return reflect.DeepEqual(r, route) }) {
			return "an entry host has not opened the private connection yet"
		}
		if !slices.ContainsFunc(p.LastReport(p.Places[route.Front]).Backs, func(b hostapi.BackState) bool { return b.ID == replica.ID && b.Up }) {
			return "an entry host does not reach the worker yet"
		}
		fault = ""
	}
	return fault
}
