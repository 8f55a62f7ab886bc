package apps

import (
	"testing"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/fsm"
)

// runAgain starts the stopped app with its kept volume.
func (w *world) runAgain(kept *volume) {
	w.app(func(a *App) { a.Volume, a.Reuses = kept.Kept.Spec, kept.Place })
}

func stoppedWithVolume(t *testing.T) (*world, *volume) {
	w := withVolume(t)
	place := w.last.volumes["shop"].Place
	w.stopShop()
	w.skip(time.Minute)
	return w, w.last.kept[place]
}

func TestTheArchiveOfAKeptVolumeStaysUntilAnotherHostHasLoadedIt(t *testing.T) {
	w, kept := stoppedWithVolume(t)
	kept.Saved.Digest = "sha256:1"
	w.Apply(kept.put(keptID(kept.Place)))
	w.off["a"] = true
	w.skip(silentAfter)
	w.runAgain(kept)
	w.pass(5 * time.Second)
	for _, fault := range []string{"the disk is full", ""} {
		w.skip(2 * keepVolumeFor)
		w.pass(5 * time.Second)
		if len(w.last.kept) != 1 || len(w.assigned("b").Backs) != 1 || w.volumeOn("b").Archive != kept.Saved {
			t.Fatalf("%v is kept, and the next host is told %+v", w.last.kept, w.assigned("b").Backs)
		}
		w.volumes["b"] = hostapi.VolumeState{Job: w.volumeOn("b").Load, Fault: fault}
		w.pass(5 * time.Second)
	}
	w.want("it is loaded", "b:1", "")
	if len(w.last.kept) > 0 {
		t.Errorf("the outdated data is still kept: %v", w.last.kept)
	}
}

func TestAStopThatCrossesTheReuseOfAVolumeKeepsIt(t *testing.T) {
	w, kept := stoppedWithVolume(t)
	w.runAgain(kept)
	w.pass(time.Second) // the app gets its number
	p := w.snapshot()
	stop := p.endOps(p.apps["shop"], endOptions{})
	w.pass(time.Second)
	w.Apply(fsm.Batch{Ops: stop, Atomic: true})
	w.skip(time.Hour)
	if w.last.places[kept.Place] == nil {
		t.Error("the volume is gone")
	}
}

func TestFreeingANameSparesItsNextOwner(t *testing.T) {
	w, _ := stoppedWithVolume(t)
	w.Apply(feature.PutObject(kindEnded, "shop", App{Account: "ann", Ended: w.now}, 0))
	p := w.snapshot()
	free := p.endOps(p.ended["shop"], endOptions{FreeName: true})
	w.Apply(feature.PutObject(kindEnded, "shop", App{Account: "bob", Ended: w.now}, 0))
	w.Apply(fsm.Batch{Ops: free, Atomic: true})
	if readCatalog(w.View()).ended["shop"] == nil {
		t.Error("a request for ann's app has freed the name of bob's")
	}
}

func TestAStopDuringAMoveKeepsTheArchive(t *testing.T) {
	w := withVolume(t)
	w.host("a", back, func(h *Host) { h.State, h.Leaving = leaving, w.now })
	w.pass(5 * time.Second)
	v := w.last.volumes["shop"]
	v.Job.Archive.Digest = "sha256:1"
	w.Apply(v.put("shop"))
	w.off["a"] = true
	w.pass(5 * time.Second)
	w.stopShop()
	w.skip(time.Hour)
	if kept := w.last.kept[v.Place]; kept == nil || kept.Saved != v.Job.Archive {
		t.Errorf("this is kept: %+v", kept)
	}
}
