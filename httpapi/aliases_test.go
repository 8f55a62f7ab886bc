//test:race requests and event streams run at the same time

package httpapi

import (
	"fmt"
	"testing"

	"github.com/palisade/palisade/httpapi/wire"
)

func TestRequestsMayUseStandardFieldNames(t *testing.T) {
	s := newServer(t, newFleet(t))
	for i, body := range []string{
		`{"name":"%s","role":"viewer"}`, ` { "r\u006fle" : "viewer" , "name":"%s"}`, "\ufeff" + `{"role":"viewer","name":"%s"}`,
	} {
		name := "role"[i:] // a value is never renamed
		made := decode[wire.NewToken](t, s.do(t, request{method: "POST", path: "/v1/tokens", body: fmt.Sprintf(body, name)}), 201)
		if made.Scope != "viewer" || made.Name != name {
			t.Errorf("%s creates the token %s with the role %s", body, made.Name, made.Scope)
		}
	}
	for _, body := range []string{`{"name":"x","role":"viewer","scope":"admin"}`, `{"name":"x","role":"viewer"`, `{"role`} {
		refused(t, s, request{method: "POST", path: "/v1/tokens", body: body}, 400, wire.CodeMalformedJSON)
	}
	refused(t, s, request{method: "POST", path: "/v1/tokens", body: `{"name":"x","role":"root"}`}, 422, wire.CodeInvalid)
}

func TestAnAliasOfAPathHasTheSameObjectsAndRights(t *testing.T) {
	s := newServer(t, newFleet(t))
	operator := decode[wire.NewToken](t, s.do(t, request{method: "POST", path: "/v1/tokens", body: `{"name":"x","role":"operator"}`}), 201)
	add := request{method: "POST", path: "/v1/protected", body: `{"prefix":"203.0.113.0/28"}`}
	decode[wire.Guard](t, s.do(t, add), 201)
	for _, path := range []string{"/v1/protected", "/v1/guards"} {
		if page := decode[wire.Page[wire.Guard]](t, s.do(t, request{method: "GET", path: path}), 200); len(page.Items) != 1 {
			t.Errorf("%s lists %v", path, page.Items)
		}
	}
	const path = "/v1/protected/203.0.113.0/28"
	refused(t, s, request{method: "DELETE", path: path, token: operator.Secret}, 403, wire.CodeForbidden)
	if res := s.do(t, request{method: "DELETE", path: path}); res.StatusCode >= 300 {
		t.Errorf("an admin's DELETE %s has the status %d", path, res.StatusCode)
	}
}
