package customer

import (
	"crypto/sha256"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/apitest"
)

func TestATokenStandsForItsAccountUntilItIsDeleted(t *testing.T) {
	fleet := apitest.New(t)
	server, err := httpapi.New(httpapi.Options{Backend: fleet, Version: "test", Routes: tokenRoutes()})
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
	var made newAccountToken
	if err := json.Unmarshal([]byte(call("POST", "ann/tokens", 201)), &made); err != nil {
		t.Fatal(err)
	}
	if listed := call("GET", "ann/tokens", 200); !strings.Contains(listed, made.ID) || strings.Contains(listed, made.Token) {
		t.Errorf("the list is %s", listed)
	}
	call("DELETE", "bob/tokens/"+made.ID, 404)
	hash := sha256.Sum256([]byte(made.Token))
	if account := findToken(fleet.View(), hash); account != "ann" {
		t.Errorf("the token is that of %q", account)
	}
	call("DELETE", "ann/tokens/"+made.ID, 204)
	if account := findToken(fleet.View(), hash); account != "" {
		t.Errorf("a deleted token is that of %q", account)
	}
}
