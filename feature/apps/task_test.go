package apps

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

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
	for i, r := range []apitypes.AppRequest{{Before: []string{"migrate"}}, {Backs: 2}, {Memory: 1 << 30}, {Before: []string{"migrate"}}} {
		call[any](b, "PUT", "/v1/apps/shop", r, 200)
		if a := b.shop(); a.Before == nil || a.Version != []int{2, 2, 3, 4}[i] {
			t.Errorf("after %+v, version %d has %v", r, a.Version, a.Before)
		}
	}
}

func TestAnAppHasOneTaskUntilThatIsCancelled(t *testing.T) {
	b := newBed(t)
	b.start(b.catalogs.Run)
	front, back := b.join(apitypes.Invitation{Role: "front", Address: netip.MustParseAddr("203.0.113.5")}),
		b.join(apitypes.Invitation{Role: "back"})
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
