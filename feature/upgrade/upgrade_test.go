package upgrade

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// TestFinish: an upgrade can't be finished while a node has an older version. To finish it a second time changes nothing.
func TestFinish(t *testing.T) {
	f := apitest.NewUpgraded(t, 1)
	s, err := httpapi.New(api.Options{Backend: f, Routes: routes()})
	if err != nil {
		t.Fatal(err)
	}
	call := func(method, path, token, body string, status int, out any) {
		t.Helper()
		req := httptest.NewRequest(method, path, strings.NewReader(body))
		req.Header.Set("Authorization", "Bearer "+apitest.Tokens()[token])
		req.Header.Set("Content-Type", "application/json")
		res := httptest.NewRecorder()
		s.Handler().ServeHTTP(res, req)
		if res.Code != status {
			t.Fatalf("%s %s: %d %s", method, path, res.Code, res.Body)
		}
		if err := json.Unmarshal(res.Body.Bytes(), out); err != nil {
			t.Fatal(err)
		}
	}
	var state wire.Upgrade
	want := func(phase string, format uint32) {
		t.Helper()
		call("GET", "/v1/upgrade", "look", "", 200, &state)
		if state.State != phase || state.Format != format || state.Next != fsm.Format {
			t.Errorf("%+v, want it %s in format %d", state, phase, format)
		}
	}
	var p wire.Problem
	want("waiting", 1)

	f.Apply(fsm.PutNode{Node: fsm.Node{ID: "n1", Version: "v1.0.0", Format: 1}})
	f.Admit("n2")
	want("rolling", 1)
	call("POST", "/v1/upgrade/finish", "root", "", 409, &p)
	if p.Code != wire.CodeUpgrade || !strings.Contains(p.Detail, "n1 (reads 1, version v1.0.0)") {
		t.Errorf("finished with an old node: %+v", p)
	}
	f.Apply(fsm.PutNode{Node: fsm.Node{ID: "n1", Format: fsm.Format}})
	call("POST", "/v1/upgrade/finish", "staff", "", 403, &p)
	want("waiting", 1)
	for range 2 {
		call("POST", "/v1/upgrade/finish", "root", "", 200, &state)
		want("final", fsm.Format)
	}
	// Nodes can still be downgraded to a release with the same format, so the text must name the oldest format that works.
	if text := state.Text(); !strings.Contains(text, fmt.Sprint("older than ", fsm.Format)) {
		t.Errorf("a final upgrade does not name the format that limits going back: %s", text)
	}
	call("PUT", "/v1/upgrade", "root", `{"finish_after":"soon"}`, 422, &p)
	for _, after := range []string{"14d", "never"} {
		call("PUT", "/v1/upgrade", "root", `{"finish_after":"`+after+`"}`, 200, &state)
		if state.FinishAfter != after {
			t.Errorf("the timer is %+v", state.UpgradeTimer)
		}
	}
}

// TestAnUpgradeFinishesByItself: once all nodes have had the new version for a week, or for the time that is set. A node that goes back
// starts the time anew.
//
//test:norace it would take too long with the race detector
func TestAnUpgradeFinishesByItself(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		from  uint32 // the format of the log
		timer string
		after time.Duration // 0: it does not finish by itself
	}{{4, "", 7 * day}, {4, "2h", 2 * time.Hour}, {4, "never", 0}} {
		synctest.Test(t, func(t *testing.T) {
			f := apitest.NewUpgraded(t, c.from)
			if c.timer != "" {
				f.Apply(fsmtest.PutObject(shared.Upgrades.Name(), shared.UpgradeTimerID, wire.UpgradeTimer{FinishAfter: c.timer}, 0))
			}
			n := featuretest.Node(f, feature.Node{})
			work := &finisher{node: n}
			ctx, cancel := context.WithCancel(t.Context())
			ended := make(chan error)
			go func() { ended <- work.run(ctx) }()
			want := func(final bool, state string, hasTime bool) {
				t.Helper()
				synctest.Wait()
				u := api.UpgradeOf(f.View())
				if (f.View().Format() == fsm.Format) != final || u.State != state || u.FinalAt.IsZero() == hasTime {
					t.Errorf("%+v: after %s, the upgrade is %+v", c, time.Since(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)), u)
				}
				text, _ := work.unfinished.Load().(string)
				if waits := state == wire.UpgradeRolling || state == wire.UpgradeWaiting && !hasTime; (text != "") != waits {
					t.Errorf("%+v: in the state %s, the problem is %q", c, state, text)
				}
			}
			time.Sleep(time.Minute)
			want(false, wire.UpgradeWaiting, c.after != 0)
			f.Apply(fsm.PutNode{Node: fsm.Node{ID: "n1", Format: c.from}})
			f.Admit("n2")
			time.Sleep(8 * day)
			want(false, wire.UpgradeRolling, false)
			f.Apply(fsm.PutNode{Node: fsm.Node{ID: "n1", Format: fsm.Format}})
			time.Sleep(cmp.Or(c.after, 30*day) - time.Minute)
			want(false, wire.UpgradeWaiting, c.after != 0)
			time.Sleep(2 * time.Minute)
			if c.after != 0 {
				want(true, wire.UpgradeFinal, false)
				if _, known := f.View().Object(shared.Upgrades.Name(), shared.UpgradeReadyID); known {
					t.Error("the time when the upgrade began to wait is still kept")
				}
			}
			cancel()
			if err := <-ended; err != nil {
				t.Error(err)
			}
		})
	}
}
