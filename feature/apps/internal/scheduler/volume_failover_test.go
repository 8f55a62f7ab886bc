package scheduler

import (
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

func TestOnlyATemporaryVolumeFailsOver(t *testing.T) {
	for name, c := range map[string]struct {
		path               string
		policy             state.VolumePolicy
		empty, lost, moves bool
	}{
		"empty":           {path: "/tmp", empty: true, moves: true},
		"empty, lost":     {path: "/tmp", empty: true, lost: true, moves: true},
		"with files":      {path: "/tmp"},
		"agreed":          {path: "/tmp", policy: state.VolumePolicy{Failover: true}, moves: true},
		"named":           {path: "/tmp", policy: state.VolumePolicy{Recorded: true}, empty: true},
		"automatic":       {path: "/tmp", policy: state.VolumePolicy{Recorded: true, Automatic: []string{"/tmp"}}, empty: true, moves: true},
		"data, but empty": {path: "/data", empty: true},
	} {
		w := withVolume(t)
		w.empty, w.volumes["b"] = c.empty, hostapi.VolumeState{Exists: true}
		w.app(func(a *state.App) { a.Volume.Path, a.Policy = c.path, c.policy })
		w.pass(2 * time.Second)
		w.want(name+", while its host works", "a:1", "")
		old := w.last.Volumes["shop"].Place
		if w.off["a"] = c.lost; c.lost {
			w.pass(live.ReplaceAfter)
		}
		w.states["a"] = hostapi.Paused
		w.pass(5 * time.Second)
		moved, kept := w.last.Places[w.last.Volumes["shop"].Place].Host == "b", w.last.Kept[old] != nil
		if moved != c.moves || kept != (c.moves && !c.policy.Failover) || moved && w.volumeOn("b").Hold {
			t.Errorf("%s: the app runs on %q, and its old volume is kept: %t", name, w.runs(), kept)
		}
	}
}

func TestAProcessThatMountsFoldersInAnyOrderGetsNoVisitors(t *testing.T) {
	w := withVolume(t)
	w.processLevel = new(hostapi.MinLevel)
	w.pass(2 * time.Second)
	w.want("with one folder", "a:1", "")
	w.app(func(a *state.App) { a.Version, a.Folders = 2, []string{"/data/inner"} })
	w.pass(3 * time.Second)
	w.want("with a folder inside another", "a:2", "does not know volumes like it")
}
