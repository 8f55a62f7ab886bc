package customer

import (
	"crypto/sha256"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

func TestATokenStandsForItsAccountUntilItIsDeleted(t *testing.T) {
	fleet := apitest.New(t)
	server, err := httpapi.New(api.Options{Backend: fleet, Version: "test", Routes: tokenRoutes()})
	if err != nil {
		t.Fatal(err)
	}
	call := func(method, path string, want int) string {
		t.Helper()
		r, w := httptest.NewRequestWithContext(t.Context(), method, "/v1/accounts/"+path, http.NoBody), httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
		if server.Handler().ServeHTTP(w, r); w.Code != want {
			t.Fatalf("%s %s: %d, want %d: %s", method, path, w.Code, want, w.Body)
		}
		return w.Body.String()
	}
	now := time.Now()
	tokens := newTokenChecker(featuretest.Node(fleet, feature.Node{Now: func() time.Time { return now }}))
	var made newAccountToken
	if err := json.Unmarshal([]byte(call("POST", "ann/tokens", 201)), &made); err != nil {
		t.Fatal(err)
	}
	if listed := call("GET", "ann/tokens", 200); !strings.Contains(listed, made.ID) || strings.Contains(listed, made.Token) {
		t.Errorf("the list is %s", listed)
	}
	call("DELETE", "bob/tokens/"+made.ID, 404)
	hash := sha256.Sum256([]byte(made.Token))
	if account := tokens.find(fleet.View(), hash); account != "ann" {
		t.Errorf("the token is that of %q", account)
	}
	tokens.record(t.Context(), <-tokens.used)
	var brief newAccountToken
	if err := json.Unmarshal([]byte(call("POST", "ann/tokens?label=deploys&valid_days=2", 201)), &brief); err != nil {
		t.Fatal(err)
	}
	if listed := call("GET", "ann/tokens", 200); strings.Count(listed, "last_used_at") != 1 || !strings.Contains(listed, "deploys") {
		t.Errorf("with a token that was used, and one with a label, the list is %s", listed)
	}
	for _, want := range []string{"ann", ""} {
		now = now.Add(25 * time.Hour)
		if account := tokens.find(fleet.View(), sha256.Sum256([]byte(brief.Token))); account != want {
			t.Errorf("a token for two days is that of %q, want %q", account, want)
		}
	}
	call("DELETE", "ann/tokens/"+made.ID, 204)
	if account := tokens.find(fleet.View(), hash); account != "" {
		t.Errorf("a deleted token is that of %q", account)
	}
}
