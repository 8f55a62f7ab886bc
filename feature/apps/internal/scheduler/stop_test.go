package scheduler

import (
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/assign"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/quota"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// withCopies returns a world in which the app runs on each of these hosts.
func withCopies(t *testing.T, hosts ...string) *world {
	w := newWorld(t)
	w.host("f", state.EntryHost, nil)
	for _, id := range hosts {
		w.host(id, state.AppHost, nil)
	}
	w.app(func(a *state.App) { a.Backs = len(hosts) })
	w.pass(2 * live.StableAfter)
	return w
}

func (w *world) assigned(id string) hostapi.Assignments {
	return assign.ForHost(state.ReadAll(w.View()), id)
}

func TestACopyKeepsItsTunnelUntilItHasEnded(t *testing.T) {
	for stopFirst, runs := range map[bool]string{false: "a:1 a:2", true: "a:1"} {
		w := withCopies(t, "a")
		old := w.assigned("a").Backs[0].ID
		w.busy = true
		w.app(func(a *state.App) { a.Version, a.StopTimeout, a.StopFirst = 2, 120, stopFirst })
		w.pass(2 * time.Minute)
		w.want("while the old copy finishes its job", runs, "")
		ending := slices.ContainsFunc(w.assigned("a").Backs, func(b hostapi.Back) bool { return b.ID == old && b.Ending && b.Suspended })
		connected := slices.ContainsFunc(w.assigned("f").Fronts[0].Backs, func(b hostapi.BackPeer) bool { return b.ID == old && b.Drain })
		if !ending || !connected {
			t.Errorf("the old copy is told to end: %v; it is a peer of the front: %v", ending, connected)
		}
		w.pass(time.Minute)
		w.want("its host never reports the end", "a:2", "")
	}
}

func TestEndingCopiesCantPileUp(t *testing.T) {
	w := withCopies(t, "a")
	w.host("b", state.AppHost, nil)
	w.busy = true
	for i, refused := range []bool{false, true} {
		w.app(func(a *state.App) { a.Version, a.StopTimeout = a.Version+1, 3600 })
		w.pass(time.Minute)
		err := quota.CheckEndingCopies(w.last.Catalog, state.AppQuota{CPU: 0.5, Memory: 1 << 30}, w.last.Apps["shop"])
		if (err != nil) != refused {
			t.Errorf("with %d ending copies: %v", i+1, err)
		}
	}
}

func TestANewVersionWaitsForTheCopyThatHasItsVolume(t *testing.T) {
	w := withVolume(t)
	w.states["a"] = hostapi.Starting
	w.app(func(a *state.App) { a.Version, a.StopTimeout = 2, 600 })
	w.pass(10 * time.Minute)
	w.want("while the old copy may still be ending", "a:2", "")
	w.pass(startsFor + time.Minute)
	w.want("it does not start", "a:1", "")
}
