package scheduler

import (
	"testing"
	"time"

	"github.com/palisade/palisade/feature/apps/internal/assign"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

func TestALinkFollowsItsWorkerOnEveryEntryHost(t *testing.T) {
	w := newWorld(t)
	for id, role := range map[string]state.Role{"f": state.EntryHost, "g": state.EntryHost, "h": state.EntryHost, "a": state.AppHost,
		"b": state.AppHost} {
		w.host(id, role, nil)
	}
	w.app(func(a *state.App) { a.Account, a.Worker = "ann", true })
	web, _ := state.Apps.Get(w.View(), "shop")
	web.Worker, web.Fronts, web.Links = false, 2, []state.Connection{{Name: "db", Worker: "shop", Ports: []uint16{3306}}}
	w.Apply(state.Apps.Put("web", web, nil))
	leadsTo := func(when string, version int, entryHosts ...string) *state.Placement {
		t.Helper()
		c := state.ReadAll(w.View())
		replica := assign.WorkerReplica(c, c.Apps["shop"])
		for _, host := range entryHosts {
			route, ok := assign.WorkerRoute(c, c.Apps["web"], web.Links[0], host)
			if !ok || route.Address != replica.Address || replica.Version != version || w.off[replica.Host] {
				t.Fatalf("%s: the route on %s is %+v, and the replica %+v", when, host, route, replica)
			}
		}
		return replica
	}
	w.pass(5 * time.Second)
	leadsTo("at first", 1, "f", "g")
	w.app(func(a *state.App) { a.Version = 2 })
	w.pass(5 * time.Second)
	leadsTo("while the update is on trial", 1, "f", "g")
	w.pass(30 * time.Second)
	replica := leadsTo("after the update", 2, "f", "g")
	w.off[replica.Host], w.off["f"] = true, true
	w.pass(4 * time.Minute)
	leadsTo("after its host and an entry host were lost", 2, "g", "h")

	w.Apply(state.Apps.Delete("web", 0))
	w.pass(5 * time.Second)
	if places := state.ReadAll(w.View()).OfApp["shop"]; len(places) != 2 {
		t.Errorf("without a link, the worker has %d places, want a front and a replica", len(places))
	}
}
