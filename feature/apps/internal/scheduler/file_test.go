package scheduler

import (
	"slices"
	"testing"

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
	w.Apply(state.Placements.Put("p1", state.Placement{Files: with("replica")}, nil))
	w.Apply(state.Placements.Put("p2", state.Placement{Files: with("kept")}, nil))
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
