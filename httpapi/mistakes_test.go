package httpapi

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// TestNobodyCutsHimselfOff: after a block on the caller's own address, the caller could not reach any node to lift it.
func TestNobodyCutsHimselfOff(t *testing.T) {
	f := newFleet(t)
	f.Apply(fsm.Batch{Ops: onNode("office", "n1", "52:54:00:00:00:01", "acct-1", "198.51.100.7")})
	f.Apply(fsm.DescribeList{Name: "feed"})
	f.Apply(fsm.PatchList{Name: "feed", Add: fsm.AppendPacked(nil, mustPrefix(t, "198.51.100.0/28"))})
	s := newServer(t, f)
	add := func(body string) request {
		return request{method: "POST", path: "/v1/blocks", body: body, from: "198.51.100.7:4711"}
	}
	for _, target := range []string{`{"prefix":"198.51.100.7"}`, `{"prefix":"198.51.100.0/24"}`, `{"list":"feed"}`, `{"vm":"office"}`,
		`{"account":"acct-1"}`} {
		body := fmt.Sprintf(`{"target":%s}`, target)
		if p := decode[wire.Problem](t, s.do(t, add(body)), 409); p.Code != wire.CodeTooMany ||
			!strings.Contains(p.Detail, "you work from 198.51.100.7") {
			t.Errorf("%s: refused with %+v", target, p)
		}
		if items, _ := bulk(t, s, "?dry_run=true", body, 200); items[0].Problem != nil {
			t.Errorf("%s from elsewhere: %+v", target, items[0].Problem)
		}
	}
	for _, body := range []string{
		`{"target":{"prefix":"198.51.100.9"}}`,
		`{"target":{"prefix":"198.51.100.7"},"kind":"ports","ports":["tcp/25"]}`,
		`{"target":{"prefix":"198.51.100.7"},"confirm_within":"10m"}`,
		`{"target":{"prefix":"198.51.100.7"},"force":true}`,
	} {
		decode[wire.Block](t, s.do(t, add(body)), 201)
	}
	f.Apply(fsm.Batch{Ops: onNode("jump", "n1", "52:54:00:00:00:02", "acct-2", "203.0.113.5", "203.0.113.6")})
	f.Apply(fsm.PutProtected{Prefix: mustPrefix(t, "203.0.113.5/32"), Note: "office"})
	for target, status := range map[string]int{`{"prefix":"203.0.113.0/30"}`: 201, `{"prefix":"203.0.113.4/30"}`: 409, `{"vm":"jump"}`: 409} {
		guarded := add(`{"target":` + target + `}`)
		guarded.from = "203.0.113.5:4711" // protected, but a block on a VM closes its interfaces
		if res := s.do(t, guarded); res.StatusCode != status {
			t.Errorf("%s from a protected address: %d, want %d", target, res.StatusCode, status)
		}
	}
}

// TestOthersWhoAdministerAreAskedAbout: a block on an address from which a program or a person has used the API lately needs force or a
// confirmation.
func TestOthersWhoAdministerAreAskedAbout(t *testing.T) {
	f := newFleet(t)
	f.Apply(fsm.Batch{Ops: onNode("billing", "n1", "52:54:00:00:00:01", "acct-1", "198.51.100.7")})
	f.Apply(fsm.CreateToken{Name: "whmcs", Scope: fsm.ScopeBilling, Hash: [32]byte{1}})
	used := func(from string, op fsm.Op) {
		t.Helper()
		if res, err := f.Propose(t.Context(), fsm.Command{Actor: "token:whmcs", From: from, Op: op}); err != nil || res.Err != nil {
			t.Fatal(err, res.Err)
		}
	}
	used("198.51.100.7", fsm.TouchToken{Name: "whmcs"})
	used("203.0.113.9", fsm.CreateSession{
		ID: "s1", Hash: [32]byte{2}, User: fsm.ForeignUser + "ann", Scope: fsm.ScopeOperator,
		ExpiresAt: time.Now().Add(240 * time.Hour), Idle: time.Hour,
	})
	s := newServer(t, f)
	try := func(body, token string) *wire.Problem {
		t.Helper()
		res := s.do(t, request{method: "POST", path: "/v1/blocks?dry_run=true", body: body, token: token})
		return decode[wire.Preview](t, res, 200).Would.Problem
	}
	for target, who := range map[string]string{
		`{"prefix":"198.51.100.7"}`: "token:whmcs administers the fleet from 198.51.100.7", `{"vm":"billing"}`: "token:whmcs",
		`{"account":"acct-1"}`:        "token:whmcs",
		`{"prefix":"203.0.113.0/24"}`: "oidc:ann administers the fleet from 203.0.113.9",
	} {
		body := `{"target":` + target + `}`
		if p := try(body, ""); p == nil || p.Code != wire.CodeTooMany || !strings.Contains(p.Detail, who) {
			t.Errorf("%s: refused with %+v, want %q", target, p, who)
		}
		if p := try(body, operatorToken); p == nil || strings.Contains(p.Detail, "whmcs") || !strings.Contains(p.Detail, "somebody administers") {
			t.Errorf("%s, by an operator, who may not see who has access: %+v", target, p)
		}
		if p := try(strings.TrimSuffix(body, "}")+`,"confirm_within":"10m"}`, operatorToken); p != nil {
			t.Errorf("%s, to be confirmed: %+v", target, p)
		}
	}
	f.Later(8 * 24 * time.Hour)
	f.Apply(fsm.PutAccount{ID: "a", Note: "moves the fleet's time"})
	if p := try(`{"target":{"prefix":"198.51.100.7"}}`, ""); p != nil {
		t.Errorf("a week later: %+v", p)
	}
}

// TestARetryIsNotRefusedAsAMistake retries a request from the address that it has blocked. A new request from there is refused, because
// the caller would be locked out. The retry must return the existing block, or the caller would believe that nothing was blocked.
func TestARetryIsNotRefusedAsAMistake(t *testing.T) {
	t.Parallel()
	s := newServer(t, newFleet(t))
	block := func(key, from string) *http.Response {
		return s.do(t, request{method: http.MethodPost, path: "/v1/blocks", body: `{"target":{"prefix":"198.51.100.7"}}`,
			header: map[string]string{"Idempotency-Key": key}, from: from + ":4711"})
	}
	first := decode[wire.Block](t, block("k1", "192.0.2.1"), 201)
	if retried := decode[wire.Block](t, block("k1", "198.51.100.7"), 201); retried.ID != first.ID {
		t.Errorf("the retry returns %s, want %s", retried.ID, first.ID)
	}
	if p := decode[wire.Problem](t, block("k2", "198.51.100.7"), 409); !strings.Contains(p.Detail, "you work from 198.51.100.7") {
		t.Errorf("a new request is refused with %+v", p)
	}
}
