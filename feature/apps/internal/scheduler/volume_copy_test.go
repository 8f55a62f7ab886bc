package scheduler

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// withCopy is withVolume after the first daily copy.
func withCopy(t *testing.T) *world {
	w := withVolume(t)
	w.app(func(a *state.App) { a.DailyCopy = true })
	w.skip(time.Minute)
	w.wantCopyJob("just after the start", false)
	w.skip(copyAfterStart)
	w.wantCopyJob("the first copy", true)
	v := w.last.Volumes["shop"]
	v.Copies.Add(hostapi.Image{Digest: "sha256:1", Size: 10}, 100, w.now)
	w.Apply(v.Put("shop"))
	w.skip(0)
	return w
}

func (w *world) wantCopyJob(when string, want bool) {
	w.t.Helper()
	if got := w.volumeOn("a"); (got.Copy != "") != want || got.Save != "" {
		w.t.Fatalf("%s: the host is assigned %+v", when, got)
	}
}

func (w *world) wantOverdue(reason string) {
	w.t.Helper()
	if got := fmt.Sprint(w.last.summary().overdueCopies); !strings.Contains(got, reason) {
		w.t.Errorf("the overdue copies are %s, want %s", got, reason)
	}
}

func TestACopyIsMadeDailyAndDelaysNoUpdate(t *testing.T) {
	w := withCopy(t)
	w.skip(23 * time.Hour)
	w.wantCopyJob("before a day is over", false)
	w.skip(time.Hour)
	w.app(func(a *state.App) { a.Version = 2 })
	w.skip(0)
	w.want("an update during the upload", "a:2", "")
	w.wantCopyJob("after a day", true)
	w.volumes["a"] = hostapi.VolumeState{Job: w.volumeOn("a").Copy, Fault: "disk full"}
	w.skip(0)
	w.wantCopyJob("after a failure", false)
	w.wantOverdue("[]")
	w.skip(state.SaveTime)
	w.wantCopyJob("the next attempt", true)
	w.wantOverdue("disk full")
}

func TestARestoreKeepsThePresentData(t *testing.T) {
	for _, fault := range []string{"", "disk full"} {
		w := withCopy(t)
		w.off["a"] = true
		v := w.last.Volumes["shop"]
		v.Job = &state.VolumeJob{ID: "j1", Asked: w.now, Archive: v.Copies.Newest.Archive, Restore: true}
		w.Apply(v.Put("shop"))
		if w.volumeOn("a").Load != "" {
			t.Fatal("the host would overwrite its data if it came back")
		}
		w.skip(0)
		if w.volumeOn("b").Load != "j1" || !w.volumeOn("a").Hold {
			t.Fatal("the restore waits for the silent host")
		}
		w.volumes["b"] = hostapi.VolumeState{Job: "j1", Fault: fault}
		w.skip(0)
		now, kept := w.last.Volumes["shop"], w.last.Kept[v.Place] != nil
		if w.last.Places[v.Place] == nil || kept != (fault == "") || kept == (now.Place == v.Place) || now.Copies.Newest.At.IsZero() {
			t.Errorf("with the fault %q: the volume is %+v; the old one is kept: %v", fault, now, kept)
		}
	}
}

func TestARestoreOrLoadWithoutAHostDoesNotWaitForOne(t *testing.T) {
	for restore, silence := range map[bool]time.Duration{true: time.Minute, false: time.Hour} {
		w := withCopy(t)
		w.off["a"], w.off["b"] = true, true
		w.skip(silence)
		v := w.last.Volumes["shop"]
		v.Job = &state.VolumeJob{ID: "j1", Asked: w.now, Archive: v.Copies.Newest.Archive, Restore: restore}
		w.Apply(v.Put("shop"))
		w.skip(0)
		if now := w.last.Volumes["shop"]; now.Job != nil || now.Place != v.Place || now.Last.Fault != noHostForData {
			t.Errorf("restore is %v, and the volume %+v", restore, now)
		}
	}
}

func TestTheCopyOutlivesItsHostAndAStop(t *testing.T) {
	w := withCopy(t)
	place := w.last.Volumes["shop"].Place
	w.off["a"] = true
	w.app(func(a *state.App) { a.DailyCopy = false })
	w.skip(2 * state.KeepVolumeFor)
	for _, op := range EndOps(w.snapshot(), w.last.Apps["shop"], EndOptions{}) {
		w.Apply(op)
	}
	w.Apply(state.Hosts.Delete("a", 0))
	w.skip(0)
	if kept := w.last.Kept[place]; kept == nil || kept.Saved.Digest != "sha256:1" {
		t.Errorf("the kept volume is %+v", kept)
	}
}

func TestUnwantedCopiesGoOnlyWhenTheyAreOldAndTheAppWorks(t *testing.T) {
	w := withCopy(t)
	w.app(func(a *state.App) { a.DailyCopy = false })
	for _, step := range []struct {
		app  hostapi.State
		wait time.Duration
		kept bool
	}{{hostapi.Running, state.KeepVolumeFor - time.Hour, true}, {hostapi.Failed, 2 * time.Hour, true}, {hostapi.Running, 0, false}} {
		w.states["a"] = step.app
		w.skip(step.wait)
		if kept := !w.last.Volumes["shop"].Copies.Newest.At.IsZero(); kept != step.kept {
			t.Fatalf("%+v: kept is %t", step, kept)
		}
	}
}

func TestASilentOrPausedHostIsAskedForNoCopy(t *testing.T) {
	for name, interrupt := range map[string]func(*world){
		"silent": func(w *world) { w.off["a"] = true },
		"paused": func(w *world) { w.states["a"] = hostapi.Paused },
	} {
		w := withVolume(t)
		w.skip(copyAfterStart)
		interrupt(w)
		w.skip(live.SilentAfter)
		w.app(func(a *state.App) { a.DailyCopy = true })
		w.skip(0)
		w.wantCopyJob(name, false)
		w.off["a"], w.states["a"] = false, hostapi.Running
		w.skip(0)
		w.wantCopyJob("no longer "+name, true)
	}
}

func TestAFailingAppKeepsItsGoodCopies(t *testing.T) {
	w := withCopy(t)
	w.states["a"] = hostapi.Failed
	w.skip(48 * time.Hour)
	w.wantCopyJob("while the app fails", false)
	w.wantOverdue("unhealthy")
	w.states["a"] = hostapi.Running
	w.skip(0)
	w.wantCopyJob("after it has recovered", true)
}

func TestTheLargestAccountLosesItsPreviousCopyFirst(t *testing.T) {
	for _, shopSize := range []int64{20, 35} { // together, the copies take 110 of 100 bytes
		w := withCopy(t)
		copies := func(size int64) state.VolumeCopies {
			c := state.VolumeCopy{At: w.now, Archive: hostapi.Image{Digest: "sha256:1", Size: size}}
			return state.VolumeCopies{Newest: c, Previous: c, Last: state.VolumeResult{At: w.now}}
		}
		v := w.last.Volumes["shop"]
		v.Copies = copies(shopSize)
		w.Apply(v.Put("shop"))
		bobs := state.Volume{Place: "p", Kept: state.KeptVolume{App: "blog", Account: "bob"}, Copies: copies(55 - shopSize)}
		w.Apply(bobs.Put(state.KeptID("p")))
		for _, after := range []time.Duration{0, evictAfter} {
			w.skip(after)
			shop, blog := w.last.Volumes["shop"].Copies.Previous.At.IsZero(), w.last.Kept["p"].Copies.Previous.At.IsZero()
			if shop != (after > 0 && shopSize == 35) || blog != (after > 0 && shopSize == 20) {
				t.Errorf("shop's copies have %d bytes each; evicted after %v: shop's %v, blog's %v", shopSize, after, shop, blog)
			}
		}
	}
}

func TestAStoppedAppsCopyIsRestoredWhileItsHostIsLost(t *testing.T) {
	for _, cores := range []float64{0.5, 2} { // the lost host has one
		w := withCopy(t)
		place := w.last.Volumes["shop"].Place
		w.host("b", state.AppHost, func(h *state.Host) { h.Offer.CPU = 2 })
		w.stopShop()
		w.off["a"] = true
		w.skip(time.Hour)
		w.runAgain(w.last.Kept[place])
		w.app(func(a *state.App) { a.Limits.CPU = cores })
		w.pass(5 * time.Second)
		v := w.last.Volumes["shop"]
		if why := w.last.reasons["shop"]; v == nil || v.Place == "" || v.Copies.Newest.At.IsZero() || why != VolumeLost {
			t.Fatalf("with %v cores, the app has %s, and the volume %+v", cores, why, v)
		}
		v.Job = &state.VolumeJob{ID: "j1", Asked: w.now, Archive: v.Copies.Newest.Archive, Restore: true}
		w.Apply(v.Put("shop"))
		w.volumes["b"] = hostapi.VolumeState{Job: "j1", Exists: true}
		w.pass(5 * time.Second)
		w.skip(2 * state.KeepVolumeFor)
		if kept := w.last.Kept[place]; w.volumeOn("b").Hold || kept == nil || !kept.Kept.Replaced {
			t.Errorf("with %v cores, the next host is assigned %+v, and %+v is kept", cores, w.volumeOn("b"), kept)
		}
	}
}

func TestACopyThatNobodyAskedForRestartsNoApp(t *testing.T) {
	w := withVolume(t)
	w.earlier["a"] = true
	w.app(func(a *state.App) { a.NoDailyCopy = false })
	w.skip(0)
	w.skip(2 * state.SaveTime)
	w.wantCopyJob("on a host that may stop the app", false)
	w.wantOverdue("must be upgraded")
	w.earlier["a"] = false
	w.skip(retryCopyAfter)
	if told := w.volumeOn("a"); !told.LiveOnly() {
		t.Errorf("the upgraded host is assigned %+v", told)
	}
}
