package apps

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// migrating returns a world in which version 1 runs on a, and the command before version 2 on b.
func migrating(t *testing.T) *world {
	w := newWorld(t)
	w.host("f", state.Front, nil)
	w.host("a", state.Back, nil)
	w.app(func(*state.App) {})
	w.pass(5 * time.Second)
	w.host("b", state.Back, nil)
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

func TestARetryGetsTheTaskThatHasStarted(t *testing.T) {
	b := newBed(t)
	b.runShop()
	start := func(command string, status int) state.AppTask {
		return call[state.AppTask](b, "POST", "/v1/apps/shop/tasks", apitypes.TaskRequest{Command: []string{command}}, status, "Idempotency-Key",
			"deploy-7")
	}
	if first, again := start("migrate", 200), start("migrate", 200); first.ID != again.ID {
		t.Errorf("the first try has the task %s, and the second one %s", first.ID, again.ID)
	}
	start("seed", 409)
}

func TestALaterChangeDoesNotSkipTheCommand(t *testing.T) {
	b := newBed(t)
	b.runShop()
	for i, r := range []AppRequest{{Before: []string{"migrate"}}, {Backs: 2}, {Memory: 1 << 30}, {Before: []string{"migrate"}}} {
		call[any](b, "PUT", "/v1/apps/shop", r, 200)
		if a := b.shop(); a.Before == nil || a.Version != []int{2, 2, 3, 4}[i] {
			t.Errorf("after %+v, version %d has %v", r, a.Version, a.Before)
		}
	}
}

func TestAnAppHasOneTaskUntilThatIsCancelled(t *testing.T) {
	b := newBed(t)
	b.start(b.catalogs.Run)
	front, back := b.join(Invitation{Role: "front", Address: netip.MustParseAddr("203.0.113.5")}), b.join(Invitation{Role: "back"})
	b.runShop()
	b.plan1(front, back)
	const path = "/v1/apps/shop/tasks"
	task := call[state.AppTask](b, "POST", path, apitypes.TaskRequest{Command: []string{"report"}}, 200)
	call[any](b, "POST", path, apitypes.TaskRequest{Command: []string{"report"}}, 409)
	runs := func() bool {
		b.plan1(back)
		return slices.ContainsFunc(back.want.Backs, func(p hostapi.Back) bool { return p.ID == task.ID && p.Once })
	}
	if !runs() {
		t.Fatalf("the host gets %+v", back.want.Backs)
	}
	if call[any](b, "DELETE", path, nil, 204); runs() {
		t.Error("the task goes on")
	}
	call[any](b, "POST", path, apitypes.TaskRequest{Command: []string{"report"}}, 200)
}
