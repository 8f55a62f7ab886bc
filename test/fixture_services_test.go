package test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/successor"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/floor"
	"github.com/palisade/palisade/internal/state/retention"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/test/fixtures"
)

// TestStuckServicesOfRelease08Recover repeats billing's last report on that release's data. fixtures/make.sh has each VM's story.
//
//test:upgrade it opens the data of earlier releases
func TestStuckServicesOfRelease08Recover(t *testing.T) {
	var release releaseAnswers
	dir := fixtures.Unpack(t, "0.8")
	readFixtureJSON(t, filepath.Join(dir, "want-answers.json"), &release)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(release.Time.Add(3 * time.Hour))) // virtual
		store, _ := openFixtureData(t, dir)
		f := fixtureFleet{Fleet: apitest.New(t, "node-2"), store: store}
		topic, answer := syncstate.AskPlatformOwners.By(func(context.Context, []string) *[]string { return &[]string{} })
		f.Peers["node-2"].Answers = map[string]fsm.Answerer{topic: answer}
		expect := func(want ...string) {
			t.Helper()
			var got []string
			for _, id := range []string{"pve-121", "pve-122", "pve-125", "pve-126"} {
				vm, _ := f.View().VM(id)
				got = append(got, fmt.Sprintf("%s blocked=%t", vm.Owner, retention.Blocked(f.View(), vm)))
			}
			if !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		expect("ann-1 blocked=true", "ann-2 blocked=false", " blocked=false", "ann-4 blocked=false")

		token := fsm.CreateToken{Name: "shop", Scope: fsm.ScopeBilling, Hash: sha256.Sum256([]byte(fixtureToken))}
		for _, op := range append(floor.Ops(f.View()), fsm.DeleteToken{Name: "shop"}, token) {
			if res, err := f.Propose(t.Context(), fsm.Command{Actor: "unix:0", Op: op}); err != nil || res.Err != nil {
				t.Fatal(err, res.Err)
			}
		}
		leader := successor.New().New(featuretest.Node(f, feature.Node{}))
		go func() { _ = leader.Leading[0].Run(t.Context()) }()
		server, err := httpapi.New(api.Options{Backend: f})
		if err != nil {
			t.Fatal(err)
		}
		var body bytes.Buffer
		for _, s := range syncstate.Read(f.View(), "token:shop", fsm.ReasonUnpaid).Services() {
			if s.State != syncstate.Ended {
				fmt.Fprintf(&body, `{"id":%q,"client":%q,"vm":%q,"state":%q}`+"\n", s.ID, s.Client, s.Name, s.State)
			}
		}
		path := "/v1/billing/services?by=id&complete=true&set_owners=true&queried_at=" + time.Now().UTC().Format(time.RFC3339)
		req := httptest.NewRequest(http.MethodPost, path, &body)
		req.Header.Set("Authorization", "Bearer "+fixtureToken)
		server.Handler().ServeHTTP(httptest.NewRecorder(), req)
		time.Sleep(time.Minute) // virtual
		expect("bob-1 blocked=false", "bob-2 blocked=false", "ann-3 blocked=true", "ann-4 blocked=true")
	})
}
