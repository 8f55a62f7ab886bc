package quota

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// busyLeader writes a quota just before the next write of the API.
type busyLeader struct {
	*apitest.Fleet
	races int
}

func (b *busyLeader) Propose(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	if put, ok := c.Op.(fsm.PutObject); ok && b.races > 0 {
		b.races--
		stored, _ := b.View().Object(put.Kind, put.ID)
		b.Apply(fsm.PutObject{Kind: put.Kind, ID: put.ID, Data: stored.Data + " "}) //nolint:contextcheck // the leader's own write
	}
	return b.Fleet.Propose(ctx, c)
}

func TestAWriteOfTheLeaderDoesNotRefuseAQuota(t *testing.T) {
	fleet := &busyLeader{Fleet: apitest.New(t)}
	fleet.RunVM("web", "web", "n1", "203.0.113.7")
	api, err := httpapi.New(api.Options{Backend: fleet, Routes: New().New(featuretest.Node(fleet.Fleet, feature.Node{})).Routes})
	if err != nil {
		t.Fatal(err)
	}
	for i, c := range []struct {
		method, path, body string
		races              int
		allowed            uint64
	}{
		{http.MethodPut, "", `{"bytes":5000}`, 0, 5000},
		{http.MethodPut, "", `{"bytes":6000}`, 2, 6000},
		{http.MethodPost, "/additions", `{"bytes":100}`, 2, 6100},
	} {
		fleet.races = c.races
		for range 2 { // the second request is a retry
			r := httptest.NewRequestWithContext(t.Context(), c.method, path+"/vm:web"+c.path, strings.NewReader(c.body))
			w := httptest.NewRecorder()
			r.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
			r.Header.Set("Content-Type", "application/json")
			r.Header.Set("Idempotency-Key", fmt.Sprint("key", i))
			api.Handler().ServeHTTP(w, r)
			var q trafficQuota
			if err := json.Unmarshal(w.Body.Bytes(), &q); err != nil || q.Period.Allowed != c.allowed {
				t.Fatalf("%s %s: %d %s", c.method, c.body, w.Code, w.Body)
			}
		}
	}
}

func TestASecondTabCannotOverwriteAQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newReportingFleet(t)
		write := func(method, body string, revision uint64, want int) uint64 {
			t.Helper()
			r, w := httptest.NewRequestWithContext(t.Context(), method, path+"/vm:web", strings.NewReader(body)), httptest.NewRecorder()
			r.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
			r.Header.Set("Content-Type", "application/json")
			r.Header.Set("If-Match", fmt.Sprintf(`"%d"`, revision))
			f.api.Handler().ServeHTTP(w, r)
			var q trafficQuota
			if err := json.Unmarshal(w.Body.Bytes(), &q); err != nil || w.Code != want {
				t.Fatalf("%s %s: %d %s", method, body, w.Code, w.Body)
			}
			return q.Revision
		}
		first := write(http.MethodPut, `{"bytes":5000}`, 0, http.StatusOK)
		write(http.MethodPut, `{"bytes":6000}`, 0, http.StatusPreconditionFailed)
		second := write(http.MethodPut, `{"bytes":7000}`, first, http.StatusOK)
		write(http.MethodPut, `{"bytes":8000}`, first, http.StatusPreconditionFailed)
		write(http.MethodDelete, "", first, http.StatusPreconditionFailed)
		write(http.MethodDelete, "", second, http.StatusOK)
	})
}
