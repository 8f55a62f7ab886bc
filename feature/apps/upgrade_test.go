package apps

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
)

// upgradingFleet returns what a handler gets from a fleet that still writes an older format.
func upgradingFleet(t *testing.T, format uint32) (fleet api.Fleet) {
	capture := func(_ context.Context, f api.Fleet, _ *struct{}) (*feature.Output[struct{}], error) {
		fleet = f
		return &feature.Output[struct{}]{}, nil
	}
	route := api.Handle(operation(http.MethodGet, "/v1/capture", "capture", "Capture the fleet", api.ScopeViewer), capture)
	s, err := httpapi.New(api.Options{Backend: apitest.NewUpgraded(t, format), Routes: []api.Route{route}})
	if err != nil {
		t.Fatal(err)
	}
	r, w := httptest.NewRequest(http.MethodGet, "/v1/capture", nil), httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
	s.Handler().ServeHTTP(w, r)
	if w.Code != http.StatusOK {
		t.Fatal(w.Body)
	}
	return fleet
}

func TestOnlyNewSettingsWaitForTheUpgrade(t *testing.T) {
	f := upgradingFleet(t, state.LifecycleFormat-1)
	for _, c := range []struct {
		name    string
		request apitypes.AppRequest
		refused bool
	}{
		{"no setting", apitypes.AppRequest{}, false},
		{"a copy that stops the app", apitypes.AppRequest{StopForCopy: new(true)}, false},
		{"a copy that freezes the volume", apitypes.AppRequest{StopForCopy: new(false)}, true},
		{"no daily copy", apitypes.AppRequest{DailyCopy: new(false)}, false},
		{"a daily copy", apitypes.AppRequest{DailyCopy: new(true)}, true},
		{"any host", apitypes.AppRequest{OwnHosts: new(false)}, false},
		{"only the hoster's own hosts", apitypes.AppRequest{OwnHosts: new(true)}, true},
	} {
		if err := new(service).checkUpgrade(t.Context(), f, &c.request); (err != nil) != c.refused {
			t.Errorf("%s: the error is %v, want refused: %t", c.name, err, c.refused)
		}
	}
}
