package scheduler

import (
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// migrating returns a world in which version 1 runs on a, and the command before version 2 on b.
func migrating(t *testing.T) *world {
	w := newWorld(t)
	w.host("f", state.EntryHost, nil)
	w.host("a", state.AppHost, nil)
	w.app(func(*state.App) {})
	w.pass(5 * time.Second)
	w.host("b", state.AppHost, nil)
	w.app(func(a *state.App) { a.Version, a.Before = 2, &state.FirstTask{Command: []string{"migrate"}} })
	w.pass(time.Minute)
	if w.want("while the command runs", "a:1 b:2", ""); len(w.last.TaskPlaces["shop"]) != 1 {
		t.Fatal("the new version has started in place of the task")
	}
	return w
}

func TestAVersionStartsOnlyAfterItsCommandHasSucceeded(t *testing.T) {
	for name, c := range map[string]struct {
		event         func(*world)
		runs, failure string
	}{
		"it succeeds":      {func(w *world) { w.exit = new(0) }, "b:2", ""},
		"it fails":         {func(w *world) { w.exit = new(3) }, "a:1", "exit code 3"},
		"its host is lost": {func(w *world) { w.off["b"] = true }, "a:1", "may have run in part"},
	} {
		t.Run(name, func(t *testing.T) {
			w := migrating(t)
			c.event(w)
			w.pass(2 * live.ReplaceAfter)
			w.want("afterwards", c.runs, "")
			a := w.last.Apps["shop"]
			if a.Before != nil || (a.Failed == nil) != (c.failure == "") || a.Failed != nil && !strings.Contains(a.Failed.Reason, c.failure) {
				t.Errorf("the app has %+v and %+v", a.Before, a.Failed)
			}
			if tasks := w.last.Tasks["shop"]; len(tasks) != 1 || len(w.last.TaskPlaces["shop"]) > 0 {
				t.Errorf("the app has %d tasks, or one still has its place", len(tasks))
			}
		})
	}
}

func TestAppsFromBeforeTenuresHaveTasksOfTheirOwn(t *testing.T) {
	shop, blog := &state.App{ID: "shop", Number: 1, Version: 12}, &state.App{ID: "blog", Number: 2, Version: 12}
	if shop.FirstTaskID() == blog.FirstTaskID() {
		t.Errorf("both have the task %s", shop.FirstTaskID())
	}
}
