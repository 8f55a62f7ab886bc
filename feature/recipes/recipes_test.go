package recipes

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
)

func TestRecipesAreKept(t *testing.T) {
	f := apitest.New(t)
	f.Form()
	s, err := httpapi.New(api.Options{Backend: f, Routes: New().New(feature.Node{}).Routes})
	if err != nil {
		t.Fatal(err)
	}
	call := func(token, method, path, body string) (int, string) {
		r := httptest.NewRequestWithContext(t.Context(), method, path, strings.NewReader(body))
		r.Header.Set("Authorization", "Bearer "+apitest.Tokens()[token])
		r.Header.Set("Content-Type", "application/json")
		w := httptest.NewRecorder()
		s.Handler().ServeHTTP(w, r)
		return w.Code, w.Body.String()
	}
	const night = `{"name": "Нет SSH", "kind": "ports", "direction": "out", "reason": "abuse", "ports": "ssh", "end": "1d"}`
	for _, c := range []struct {
		token, method, path, body string
		want                      int
	}{
		{"look", "PUT", "/v1/recipes/night", night, http.StatusForbidden},
		{"staff", "PUT", "/v1/recipes/night", night, http.StatusOK},
		{"staff", "PUT", "/v1/recipes/none", `{"name": "x", "kind": "ports", "direction": "out", "reason": "abuse"}`,
			http.StatusUnprocessableEntity},
		{"staff", "PUT", "/v1/recipes/x", strings.Replace(night, "Нет SSH", " ", 1), http.StatusUnprocessableEntity},
	} {
		if got, answer := call(c.token, c.method, c.path, c.body); got != c.want {
			t.Errorf("%s %s by %s: %d %s", c.method, c.path, c.token, got, answer)
		}
	}
	var all Recipes
	_, answer := call("look", "GET", "/v1/recipes", "")
	if err := json.Unmarshal([]byte(answer), &all); err != nil || len(all.Items) != 1 || all.Items[0].ID != "night" ||
		all.Items[0].Name != "Нет SSH" || all.Items[0].Ports != "ssh" {
		t.Errorf("the fleet has %s, %v", answer, err)
	}
	if got, answer := call("staff", "DELETE", "/v1/recipes/night", ""); got != http.StatusNoContent {
		t.Errorf("to delete it is answered %d %s", got, answer)
	}
}
