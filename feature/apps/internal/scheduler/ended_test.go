package scheduler

import (
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
)

// stopShop does what "app stop" does.
func (w *world) stopShop() {
	p := w.snapshot()
	w.Apply(fsm.Batch{Ops: EndOps(p, p.Apps["shop"], EndOptions{}), Atomic: true})
}

func (w *world) skip(d time.Duration) {
	w.now = w.now.Add(d)
	w.pass(3 * time.Second)
}

func TestAStoppedAppEndsWellAndItsVolumeStaysForAWeek(t *testing.T) {
	w := withVolume(t)
	w.busy = true
	w.stopShop()
	w.pass(10 * time.Second)
	if fronts := w.assigned("f").Fronts; len(fronts) != 1 || !fronts[0].Worker || len(fronts[0].Backs) != 1 {
		t.Errorf("while the copy ends, the front is told %+v", fronts)
	}
	w.busy = false
	w.skip(state.KeepVolumeFor - time.Hour)
	if b := w.assigned("a").Backs[0]; b.Check() != nil || !b.Suspended || len(w.assigned("f").Fronts) > 0 {
		t.Errorf("the front stays, or the back is told %+v", b)
	}
	w.skip(time.Hour)
	w.want("after a week", "", "")
	w.skip(state.KeepName)
	if len(w.last.Ended)+len(w.last.Kept) > 0 {
		t.Errorf("after a month, %v and %v are left", w.last.Ended, w.last.Kept)
	}
}

func TestAKeptVolumeOutlivesAHostThatLeaves(t *testing.T) {
	w := withVolume(t)
	place := w.last.Volumes["shop"].Place
	w.stopShop()
	w.host("a", state.AppHost, func(h *state.Host) { h.State, h.Leaving = state.Leaving, w.now })
	w.skip(2 * leavePatience)
	if w.volumeOn("a").Save == "" {
		t.Fatal("the host is not asked for the volume")
	}
	v := w.last.Kept[place]
	v.End(w.now, "")
	v.Saved.Digest = "sha256:1"
	w.Apply(v.Put(state.KeptID(place)))
	w.skip(time.Minute)
	w.want("a node has the archive", "", "")
	w.app(func(a *state.App) { a.Volume, a.Reuses = v.Kept.Spec, place })
	w.pass(5 * time.Second)
	if told := w.volumeOn("b"); told.Archive != v.Saved || told.Create {
		t.Errorf("the next host is told %+v", told)
	}
}

func TestTheDataOfALostHostIsOffered(t *testing.T) {
	w := withVolume(t)
	w.off["a"] = true
	w.skip(time.Hour)
	v := *w.last.Volumes["shop"]
	v.Job = &state.VolumeJob{ID: "j1", Asked: w.now, Archive: hostapi.Image{Digest: "sha256:1"}}
	w.Apply(v.Put("shop"))
	w.volumes["b"] = hostapi.VolumeState{Job: "j1", Exists: true}
	w.pass(5 * time.Second)
	w.skip(2 * state.KeepVolumeFor)
	w.off["a"] = false
	w.pass(5 * time.Second)
	w.want("the host is back", "a:1 b:1", "")
	if w.last.ReplacedVolume(w.last.Apps["shop"]) != v.Place || !w.assigned("a").Backs[0].Suspended {
		t.Error("its data is not offered, or the app runs twice")
	}
	w.skip(state.KeepVolumeFor)
	w.want("a week later", "b:1", "")
}
