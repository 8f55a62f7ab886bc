package httpapi

import (
	"encoding/json"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/httpapi/wire"
)

// Each audit record keeps the name that its actor had then, also after a rename and after the last session has ended.
func TestTheAuditNamesUsersOfAProvider(t *testing.T) {
	p, f := newProvider(t), newFleet(t)
	b := newBrowser(newOIDCServer(t, f, p))
	b.do(t, "GET", visit(t, b, p), "")
	decode[wire.Block](t, b.do(t, "POST", "/v1/blocks", `{"target":{"prefix":"203.0.113.7"}}`), 201)
	p.mu.Lock()
	p.claims = func(_ url.Values, claims map[string]any) { claims["email"] = "lee@example.net" }
	p.mu.Unlock()
	b.do(t, "GET", visit(t, b, p), "")
	b.do(t, "POST", "/v1/logout?everywhere=true", "")

	var got []string
	lines, _ := f.View().AuditSince(0)
	for line := range lines {
		var r wire.AuditRecord
		if err := json.Unmarshal(line, &r); err != nil {
			t.Fatal(err)
		}
		if kind, _, _ := strings.Cut(r.Action, "."); kind == "session" || r.Action == "block.add" {
			got = append(got, kind+" "+strings.TrimSuffix(r.ActorName, "@example.net"))
		}
	}
	if want := []string{"session ann", "block ann", "session lee", "session lee", "session lee"}; !slices.Equal(got, want) {
		t.Errorf("the audit has %q, want %q", got, want)
	}
}
