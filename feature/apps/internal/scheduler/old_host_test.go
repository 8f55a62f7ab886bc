package scheduler

import (
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

func TestAnOldHostGetsNoAppAndIsNamed(t *testing.T) {
	w := newWorld(t)
	w.host("f", state.EntryHost, nil)
	w.host("a", state.AppHost, func(h *state.Host) { h.Name = "attic" })
	w.earlier["a"] = true
	w.app(func(*state.App) {})
	problem := func() string {
		var p Scheduler
		p.last.Store(w.last.summary())
		return p.OldHostProblem()
	}
	w.pass(5 * time.Second)
	w.want("with only an old host", "", tooOld)
	if got := problem(); !strings.HasSuffix(got, ": attic (a)") {
		t.Errorf("the problem is %q", got)
	}
	w.earlier["a"] = false
	w.pass(5 * time.Second)
	w.want("after its upgrade", "a:1", "")
	if got := problem(); got != "" {
		t.Errorf("after the upgrade, the problem is %q", got)
	}
}

func TestAnOldHostKeepsItsAppsUntilOthersRunThem(t *testing.T) {
	w := withCopies(t, "a")
	w.earlier["f"], w.earlier["a"] = true, true
	w.pass(time.Minute)
	w.want("without another app host", "a:1", tooOld)
	w.host("b", state.AppHost, nil)
	w.host("g", state.EntryHost, nil)
	w.pass(time.Minute)
	w.want("with another app host", "b:1", "")
	if len(w.last.OnHost["f"]) != 1 {
		t.Error("the app has lost the address of its entry host")
	}
}

func TestAVolumeOnAnOldHostGetsNoUpdateAndNoCopy(t *testing.T) {
	w := withCopy(t)
	w.earlier["a"] = true
	w.skip(48 * time.Hour)
	w.wantCopyJob("on an old host", false)
	w.wantOverdue("must be upgraded")
	w.app(func(a *state.App) { a.Folders = []string{"/logs"} })
	w.skip(0)
	w.want("a second folder", "a:1", "old size and folders")
	w.setFile()
	w.skip(0)
	w.want("a new version", "a:1", tooOld)

	w.earlier["a"] = false
	w.skip(0)
	w.skip(0)
	v := w.last.Volumes["shop"]
	v.Job = &state.VolumeJob{ID: "j1", Asked: w.now}
	w.Apply(v.Put("shop"))
	if got := w.volumeOn("a"); !got.Hold || got.Save != "" {
		t.Errorf("after a downgrade, the host would run or save only the first folder: %+v", got)
	}
}

func TestAnOldHostCanPauseAndLeaveWithAVolume(t *testing.T) {
	w := withVolume(t)
	w.earlier["a"], w.states["a"] = true, hostapi.Paused
	w.pass(time.Minute)
	w.want("during the pause", "a:1", tooOld)
	w.host("a", state.AppHost, func(h *state.Host) { h.State, h.Leaving = state.Leaving, w.now })
	w.pass(5 * time.Second)
	if got := w.volumeOn("a"); got.Save == "" {
		t.Errorf("the host is not told to hand its volume over: %+v", got)
	}
}

func TestAProcessThatDoesNotKnowVolumesGetsNoVisitors(t *testing.T) {
	w := withVolume(t)
	for _, level := range []int{0, 1} {
		w.processLevel = &level
		w.pass(time.Minute)
		drained := !w.last.Places[w.last.Volumes["shop"].Place].Drain.IsZero()
		if drained != (level == 0) || strings.Contains(w.last.reasons["shop"], "does not know volumes") != drained {
			t.Errorf("its process has the level %d; drained: %v; the reason is %q", level, drained, w.last.reasons["shop"])
		}
	}
}
