package apps

import (
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// stopShop does what "app stop" does.
func (w *world) stopShop() {
	p := w.snapshot()
	w.Apply(fsm.Batch{Ops: endOps(p, p.Apps["shop"], endOptions{}), Atomic: true})
}

func (w *world) skip(d time.Duration) {
	w.now = w.now.Add(d)
	w.pass(3 * time.Second)
}

func TestAStoppedAppEndsWellAndItsVolumeStaysForAWeek(t *testing.T) {
	w := withVolume(t)
	w.busy = true
	w.stopShop()
	w.pass(10 * time.Second)
	if fronts := w.assigned("f").Fronts; len(fronts) != 1 || !fronts[0].Worker || len(fronts[0].Backs) != 1 {
		t.Errorf("while the copy ends, the front is told %+v", fronts)
	}
	w.busy = false
	w.skip(state.KeepVolumeFor - time.Hour)
	if b := w.assigned("a").Backs[0]; b.Check() != nil || !b.Suspended || len(w.assigned("f").Fronts) > 0 {
		t.Errorf("the front stays, or the back is told %+v", b)
	}
	w.skip(time.Hour)
	w.want("after a week", "", "")
	w.skip(state.KeepName)
	if len(w.last.Ended)+len(w.last.Kept) > 0 {
		t.Errorf("after a month, %v and %v are left", w.last.Ended, w.last.Kept)
	}
}

func TestAKeptVolumeOutlivesAHostThatLeaves(t *testing.T) {
	w := withVolume(t)
	place := w.last.Volumes["shop"].Place
	w.stopShop()
	w.host("a", state.Back, func(h *state.Host) { h.State, h.Leaving = state.Leaving, w.now })
	w.skip(2 * leavePatience)
	if w.volumeOn("a").Save == "" {
		t.Fatal("the host is not asked for the volume")
	}
	v := w.last.Kept[place]
	v.End(w.now, "")
	v.Saved.Digest = "sha256:1"
	w.Apply(v.Put(state.KeptID(place)))
	w.skip(time.Minute)
	w.want("a node has the archive", "", "")
	w.app(func(a *state.App) { a.Volume, a.Reuses = v.Kept.Spec, place })
	w.pass(5 * time.Second)
	if told := w.volumeOn("b"); told.Archive != v.Saved || told.Create {
		t.Errorf("the next host is told %+v", told)
	}
}

func TestTheDataOfALostHostIsOffered(t *testing.T) {
	w := withVolume(t)
	w.off["a"] = true
	w.skip(time.Hour)
	v := *w.last.Volumes["shop"]
	v.Job = &state.VolumeJob{ID: "j1", Asked: w.now, Archive: hostapi.Image{Digest: "sha256:1"}}
	w.Apply(v.Put("shop"))
	w.volumes["b"] = hostapi.VolumeState{Job: "j1", Exists: true}
	w.pass(5 * time.Second)
	w.skip(2 * state.KeepVolumeFor)
	w.off["a"] = false
	w.pass(5 * time.Second)
	w.want("the host is back", "a:1 b:1", "")
	if w.last.ReplacedVolume(w.last.Apps["shop"]) != v.Place || !w.assigned("a").Backs[0].Suspended {
		t.Error("its data is not offered, or the app runs twice")
	}
	w.skip(state.KeepVolumeFor)
	w.want("a week later", "b:1", "")
}

func TestWhatAStoppedAppLeavesIsOnlyForItsAccount(t *testing.T) {
	b, m, anns := annsVolume(t)
	port, place := b.shop().Listen, m.want.Backs[0].ID
	kept, bobs := apitypes.KeptPath+"/"+place, anns
	bobs.Image, bobs.Account = b.admit("bob", state.AppQuota{Apps: 9, CPU: 9, Memory: 9 << 30, Disk: 9 << 30}), new("bob")
	b.as("ann", "DELETE", "/v1/apps/shop", nil, 204)
	b.as("ann", "PUT", "/v1/apps/second", anns, 409) // the kept volume counts against her quota
	b.as("ann", "POST", kept+"/save", nil, 200)
	m.sendVolume("orders")
	got := b.as("ann", "GET", kept+"/saved", nil, 200)
	if got != "orders" || strings.Contains(b.as("bob", "GET", apitypes.KeptPath, nil, 200), place) {
		t.Errorf("ann gets %q, or bob sees her volume", got)
	}
	b.as("bob", "GET", kept+"/saved", nil, 404)
	b.as("bob", "POST", kept+"/save", nil, 404)
	b.as("bob", "DELETE", kept, nil, 404)
	b.as("bob", "DELETE", "/v1/apps/shop?delete_volumes=true", nil, 404)
	b.as("bob", "PUT", "/v1/apps/shop", bobs, 409)
	advice := call[wire.Problem](b, "PUT", "/v1/apps/shop", bobs, 409).Detail
	if !strings.Contains(advice, "app stop shop --free-name --account='ann'") {
		t.Errorf("staff are not told the command that keeps her volume: %s", advice)
	}
	b.as("bob", "PUT", "/v1/apps/blog", bobs, 200)
	b.plan1()
	b.as("ann", "PUT", "/v1/apps/shop", anns, 200)
	b.plan1()
	if c := state.ReadAll(b.View()); b.shop().Listen != port || c.VolumeOf(c.Apps["shop"]).Place != place || len(c.Kept) > 0 {
		t.Errorf("ann's new app lacks her port or her volume: %+v", b.shop())
	}

	for range 2 {
		call[any](b, "DELETE", "/v1/apps/shop?free_name=true", nil, 204, "Idempotency-Key", "the-same-key")
	}
	b.as("bob", "PUT", "/v1/apps/shop", bobs, 200)
	b.plan1()
	b.as("bob", "DELETE", "/v1/apps/shop?delete_volumes=true", nil, 204)
	b.plan1()
	if c := state.ReadAll(b.View()); len(c.Kept) != 1 || c.Kept[place] == nil || c.Places[place] == nil {
		t.Errorf("after bob has had her name, these volumes are kept: %v", c.Kept)
	}
}

func TestARepeatedRequestToFreeANameSparesItsNextOwner(t *testing.T) {
	b, _, request := annsVolume(t)
	request.Image, request.Account = b.admit("bob", state.AppQuota{Apps: 9, CPU: 9, Memory: 9 << 30, Disk: 9 << 30}), new("bob")
	free := "/v1/apps/shop?account=ann&free_name=true"
	remove := "/v1/apps/shop?account=ann&delete_volumes=true"
	call[any](b, "DELETE", free, nil, 204)
	b.as("bob", "PUT", "/v1/apps/shop", request, 200)

	call[any](b, "DELETE", free, nil, 409)
	call[any](b, "DELETE", remove, nil, 409)
	b.as("ann", "DELETE", remove, nil, 404) // she does not learn who has the name
	b.as("bob", "DELETE", "/v1/apps/shop", nil, 204)

	call[any](b, "DELETE", free, nil, 409)
	if state.ReadAll(b.View()).RestsFor("shop", "ann") == nil {
		t.Error("the name of bob's stopped app is no longer reserved for him")
	}
}

func TestOnlyStaffGiveOutAReservedName(t *testing.T) {
	b := newBed(t)
	b.cfg.ReservedNames = []string{"www"}
	request := AppRequest{Image: b.admit("ann", state.AppQuota{Apps: 9, CPU: 9, Memory: 9 << 30, Disk: 9 << 30}), Account: new("ann")}
	b.as("ann", "PUT", "/v1/apps/www", request, 409)
	call[any](b, "PUT", "/v1/apps/www", request, 200)
	b.as("ann", "PUT", "/v1/apps/www", request, 200)
}

func TestACustomerUnderALegalHoldChangesNothing(t *testing.T) {
	b, m, _ := annsVolume(t)
	call[any](b, "POST", "/v1/blocks", wire.BlockRequest{Target: wire.Target{Account: "ann"}, Reason: fsm.ReasonLegal}, 201)
	for request, body := range map[string]any{
		"PUT apps/shop": AppRequest{Restart: true}, "DELETE apps/shop": nil, "POST apps/shop/rollback": apitypes.AppRollback{},
		"PUT apps/shop/domains/example.org": nil, "DELETE apps/shop/domains/example.org": nil, "POST apps/shop/volume/load": nil,
		"POST apps/shop/tasks": apitypes.TaskRequest{Command: []string{"rm"}}, "DELETE apps/shop/tasks": nil, "POST app-images": nil,
		"DELETE app-volumes/p": nil,
	} {
		method, path, _ := strings.Cut(request, " ")
		b.as("ann", method, "/v1/"+path, body, 403)
	}
	call[any](b, "DELETE", "/v1/apps/shop", nil, 204)
	b.later(2 * state.KeepVolumeFor)
	b.plan1()
	if !strings.Contains(b.as("ann", "GET", apitypes.KeptPath, nil, 200), m.want.Backs[0].ID) {
		t.Error("the volume has expired during the hold")
	}
}
