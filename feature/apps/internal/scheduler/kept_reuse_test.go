package scheduler

import (
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
)

// runAgain starts the stopped app with its kept volume.
func (w *world) runAgain(kept *state.Volume) {
	w.app(func(a *state.App) { a.Volume, a.Reuses = kept.Kept.Spec, kept.Place })
}

func stoppedWithVolume(t *testing.T) (*world, *state.Volume) {
	w := withVolume(t)
	place := w.last.Volumes["shop"].Place
	w.stopShop()
	w.skip(time.Minute)
	return w, w.last.Kept[place]
}

func TestTheArchiveOfAKeptVolumeStaysUntilAnotherHostHasLoadedIt(t *testing.T) {
	w, kept := stoppedWithVolume(t)
	kept.Saved.Digest = "sha256:1"
	w.Apply(kept.Put(state.KeptID(kept.Place)))
	w.off["a"] = true
	w.skip(live.SilentAfter)
	w.runAgain(kept)
	w.pass(5 * time.Second)
	for _, fault := range []string{"the disk is full", ""} {
		w.skip(2 * state.KeepVolumeFor)
		w.pass(5 * time.Second)
		if len(w.last.Kept) != 1 || len(w.assigned("b").Backs) != 1 || w.volumeOn("b").Archive != kept.Saved {
			t.Fatalf("%v is kept, and the next host is told %+v", w.last.Kept, w.assigned("b").Backs)
		}
		w.volumes["b"] = hostapi.VolumeState{Job: w.volumeOn("b").Load, Fault: fault}
		w.pass(5 * time.Second)
	}
	w.want("it is loaded", "b:1", "")
	if len(w.last.Kept) > 0 {
		t.Errorf("the outdated data is still kept: %v", w.last.Kept)
	}
}

func TestAStopThatCrossesTheReuseOfAVolumeKeepsIt(t *testing.T) {
	w, kept := stoppedWithVolume(t)
	w.runAgain(kept)
	w.pass(time.Second) // the app gets its number
	p := w.snapshot()
	stop := EndOps(p, p.Apps["shop"], EndOptions{})
	w.pass(time.Second)
	w.Apply(fsm.Batch{Ops: stop, Atomic: true})
	w.skip(time.Hour)
	if w.last.Places[kept.Place] == nil {
		t.Error("the volume is gone")
	}
}

func TestFreeingANameSparesItsNextOwner(t *testing.T) {
	w, _ := stoppedWithVolume(t)
	w.Apply(state.EndedApps.Put("shop", state.App{Account: "ann", Ended: w.now}, nil))
	p := w.snapshot()
	free := EndOps(p, p.Ended["shop"], EndOptions{FreeName: true})
	w.Apply(state.EndedApps.Put("shop", state.App{Account: "bob", Ended: w.now}, nil))
	w.Apply(fsm.Batch{Ops: free, Atomic: true})
	if state.ReadAll(w.View()).Ended["shop"] == nil {
		t.Error("a request for ann's app has freed the name of bob's")
	}
}

func TestAStopDuringAMoveKeepsTheArchive(t *testing.T) {
	w := withVolume(t)
	w.host("a", state.AppHost, func(h *state.Host) { h.State, h.Leaving = state.Leaving, w.now })
	w.pass(5 * time.Second)
	v := w.last.Volumes["shop"]
	v.Job.Archive.Digest = "sha256:1"
	w.Apply(v.Put("shop"))
	w.off["a"] = true
	w.pass(5 * time.Second)
	w.stopShop()
	w.skip(time.Hour)
	if kept := w.last.Kept[v.Place]; kept == nil || kept.Saved != v.Job.Archive {
		t.Errorf("this is kept: %+v", kept)
	}
}
