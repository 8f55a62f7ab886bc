package scheduler

import (
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
)

// setFile gives the app a new version with a new file.
func (w *world) setFile() {
	w.app(func(a *state.App) {
		a.Version = max(a.Version, a.Newest) + 1
		if err := a.SetFile("/conf", nil); err != nil {
			w.t.Fatal(err)
		}
		w.Apply(a.NewParts[0])
	})
}

func TestAnAppWithFilesLeavesAHostThatIsTooOld(t *testing.T) {
	w := newWorld(t)
	w.earlierLevel, w.earlier["f"], w.earlier["a"] = hostapi.FilesLevel-1, true, true
	w.host("f", state.Front, nil)
	w.host("a", state.Back, nil)
	w.setFile()
	w.pass(5 * time.Second)
	w.want("with only an old host", "", tooOld)
	w.earlier["a"] = false
	w.pass(5 * time.Second)
	w.want("after its upgrade", "a:2", "")
	w.host("b", state.Back, nil)
	w.earlier["a"] = true
	w.pass(time.Minute)
	w.want("after its downgrade", "b:2", "")
}

func TestAVolumeOnAnOldHostGetsNoFiles(t *testing.T) {
	w := withVolume(t)
	w.earlierLevel, w.earlier["a"] = hostapi.FilesLevel-1, true
	w.setFile()
	w.pass(2 * time.Second)
	w.want("on an old host", "a:1", tooOld)
	w.earlier["a"] = false
	w.setFile()
	w.pass(time.Minute)
	w.want("after its upgrade", "a:3", "")
	w.earlier["a"] = true
	w.pass(2 * time.Second)
	w.want("after its downgrade", "a:3", "upgrade that host")
}

func TestAFileIsStoredWhileAnythingRefersToIt(t *testing.T) {
	w := newWorld(t)
	with := func(id string) []state.File {
		f := state.File{ID: id, Parts: 1}
		w.Apply(state.FileParts.Put(f.PartIDs()[0], state.FilePart{}, nil))
		return []state.File{f}
	}
	w.app(func(a *state.App) { a.Files = with("app") })
	w.Apply(state.Releases.Put("shop", state.Release{Files: with("release")}, nil))
	w.Apply(state.Versions.Put(state.VersionID("shop", 1), state.Release{Files: with("version")}, nil))
	w.Apply(state.Places.Put("p1", state.Place{Files: with("replica")}, nil))
	w.Apply(state.Places.Put("p2", state.Place{Files: with("kept")}, nil))
	with("unused")
	p := plan{Snapshot: w.snapshot(), ops: map[string][]fsm.Op{}}
	p.Places["p2"].Kept = true
	p.forgetFiles()
	got := p.ops[unusedFiles]
	if len(got) != 2 || !slices.Contains(got, fsm.Op(state.FileParts.Delete("kept.0", 0))) ||
		!slices.Contains(got, fsm.Op(state.FileParts.Delete("unused.0", 0))) {
		t.Errorf("the plan is %v", p.ops)
	}
}

func TestUnusedFilesAreDeletedInOneCommit(t *testing.T) {
	p := plan{Snapshot: newWorld(t).snapshot(), ops: map[string][]fsm.Op{}}
	for _, id := range (state.File{ID: "unused", Parts: fsm.MaxBatchOps + 1}).PartIDs() {
		p.FileParts[id] = nil
	}
	if p.forgetFiles(); len(p.ops) != 1 || len(p.ops[unusedFiles]) != fsm.MaxBatchOps {
		t.Errorf("the plan has %d commits, and deletes %d parts in one", len(p.ops), len(p.ops[unusedFiles]))
	}
}
