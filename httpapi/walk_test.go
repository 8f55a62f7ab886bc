package httpapi

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/login"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// mayUse returns who may use each route, by the id of its operation. The routes say so themselves, but a mistake there would go unnoticed:
// whoever adds a route, or opens one to another scope, must confirm it here. Each letter is a scope: "a" admin, "o" operator, "b" billing,
// "s" support, "u" auditor, "v" viewer, "m" metrics, "r" reporter, "k" blocker. "-" is a caller without valid credentials.
func mayUse() map[string]string {
	const read, infrastructure, write, tickets = "aosuv", "aouv", "ao", "aos"
	const billed = "b"
	return map[string]string{
		"list-blocks": read + billed, "get-block": read + billed, "block-receipts": read + billed,
		"add-block": tickets + billed, "lift-reason": write + billed, "bulk-blocks": write + billed, "sync-blocks": write + billed,
		"reconcile-services": write + billed,
		"patch-block":        tickets + billed, "confirm-block": write + billed, "lift-block": tickets + billed,
		"unblock-block": tickets + billed, "undo-block": tickets + billed, "resume-block": write,
		"admit-billing-report": "a",
		"get-restriction":      read + billed,
		"list-vms":             read + billed, "get-vm": read + billed, "list-accounts": read + billed, "get-account": read + billed,
		"put-vm": write + billed, "patch-vm": write + billed, "forget-vm": write, "put-account": write + billed,
		"search": read + billed, "search-text": read + billed, "drops": read, "block-drops": read + billed, "vm-drops": read + billed,
		"parse-time": read + billed,
		"overview":   read, "schedule": read, "list-nodes": read, "get-node": read, "explain": read, "events": read + billed,
		"status":      read + billed,
		"list-guards": infrastructure, "add-guard": "a", "remove-guard": "a", "remove-vm-guard": "a",
		"put-ban": write + "k", "delete-ban": write + "k", "lift-bans": write,
		"list-exemptions": read + billed, "add-exemption": tickets, "patch-exemption": write, "delete-exemption": write,
		"get-settings": infrastructure, "put-settings": "a", "export-config": "a", "diff-config": "a", "apply-config": "a",
		"list-audit": "au", "export-audit": "au", "verify-audit": "au", "debug-bundle": "a", "backup": "a",
		"patch-node": "a", "drain-node": "a", "undrain-node": "a", "retire-node": "a", "settle-epoch": "a",
		"login": "aosbuvmrk-", "login-methods": "aosbuvmrk-", "login-oidc": "aosbuvmrk-",
		"login-oidc-callback": "aosbuvmrk-",
		"logout":              "aosbuvmrk", "whoami": "aosbuvmrk", "list-sessions": "aosbuvmrk", "end-session": "aosbuvmrk",
		"change-password": "aosbuvmrk",
		"new-codes":       "aosbuvmrk", "put-codes": "aosbuvmrk", "reset-codes": "a",
		"list-users": "au", "get-user": "au", "put-user": "a", "delete-user": "a",
		"list-tokens": "au", "create-token": "a", "delete-token": "a", "rotate-token": "a", "finish-token-rotation": "a",
		"list-join-tokens": "au", "create-join-token": "a", "delete-join-token": "a",
		"get-ca": "au", "rotate-ca": "a", "rotate-gossip-key": "a",
		"confirm-token": "", "confirm-user": "", // by the Unix socket alone, see confirm_test.go
		"metrics":      "aouvm",
		"libvirt-hook": "", // by the Unix socket alone, see hook_test.go
		"openapi":      "aosbuvmrk-", "healthz": "aosbuvmrk-", "readyz": "aosbuvmrk-",
	}
}

// letter returns the letter of a scope in mayUse.
func letter(s fsm.Scope) string {
	if s == fsm.ScopeAuditor {
		return "u"
	}
	if s == fsm.ScopeBlocker {
		return "k"
	}
	return string(s)[:1]
}

// credential is what a request authenticates with.
type credential struct {
	name   string
	class  string // letter in mayUse; "-" if the credential is not valid
	token  string // "-": none
	cookie string // of a session
	bare   bool   // the request lacks CSRFHeader, as one that another site has forged
}

// swap is a backend that can be replaced while its server stays, because a new server for each request would take too long.
type swap struct{ api.Backend }

// newSwapServer returns a server and its replaceable backend. If shut is true, the server is shutting down: it still refuses callers who
// may not read a stream, and ends the streams of all others at once, so that a test need not wait.
func newSwapServer(t *testing.T, shut bool) (*Server, *swap) {
	b := &swap{newFleet(t)}
	s, err := New(api.Options{Backend: b})
	if err != nil {
		t.Fatal(err)
	}
	if shut {
		s.shared.Shut()
	}
	return s, b
}

// walked returns a fleet that has at least one object of each kind, and the credentials to try, valid and invalid ones.
func walked(t *testing.T) (f *apitest.Fleet, who []credential) {
	f = newFleet(t)
	screening(t, f)
	f.RunVM("vm-1", "web", "n1", "192.0.2.7")
	f.Apply(fsm.DeclareVM{ID: "vm-2", Owner: "alice"})
	f.Apply(fsm.PutProtected{Prefix: mustPrefix(t, "198.51.100.0/24")})
	f.Apply(fsm.PutProtected{VM: "vm-2"})
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Reason: fsm.ReasonUnpaid})
	f.Apply(fsm.DescribeList{Name: "feed"})
	admitted := syncstate.ReadRun(f.View(), "token:feed", fsm.ReasonUnpaid)
	admitted.Limit.LastDigest = "0"
	f.Apply(admitted.Claim())
	f.Form()
	f.Admit("n2")
	f.Apply(fsm.CreateJoinToken{ID: "b1", Hash: [32]byte{1}, TTL: time.Minute})
	f.Apply(fsm.CreateToken{Name: "feed", Scope: fsm.ScopeViewer, Hash: [32]byte{1}})
	f.Apply(fsm.PutUser{Name: "feed", Scope: fsm.ScopeViewer, Password: walkPassword()})
	token := func(name string, scope fsm.Scope, end time.Time) string {
		text := name + "-of-the-walk"
		f.Apply(fsm.CreateToken{Name: name, Scope: scope, Hash: sha256.Sum256([]byte(text)), ExpiresAt: end})
		return text
	}
	who = []credential{{name: "nobody", class: "-", token: "-"}, {name: "a wrong token", class: "-", token: "no-such-token-0123"}}
	for _, scope := range fsm.Scopes() {
		who = append(who, credential{name: "scope " + string(scope), class: letter(scope), token: token(string(scope), scope, time.Time{})})
	}
	session := func(name string, scope fsm.Scope) string {
		text := name + "-of-the-walk"
		u := f.Apply(fsm.PutUser{Name: name, Scope: scope, Password: walkPassword()}).User
		f.Apply(fsm.CreateSession{ID: name, Hash: sha256.Sum256([]byte(text)), User: name, UserRevision: u.Revision,
			ExpiresAt: time.Now().AddDate(0, 0, 1), Idle: 12 * time.Hour})
		return text
	}
	for _, scope := range fsm.Scopes() {
		secret := session("user-"+string(scope), scope)
		who = append(who, credential{name: "a session of scope " + string(scope), class: letter(scope), token: "-", cookie: secret},
			credential{name: "a forged request, scope " + string(scope), class: letter(scope), token: "-", cookie: secret, bare: true})
	}
	who = append(who, credential{name: "a session that was ended", class: "-", token: "-", cookie: session("gone", fsm.ScopeAdmin)})
	f.Apply(fsm.EndSessions{ID: "gone"})
	who = append(who, credential{name: "a session of a changed user", class: "-", token: "-", cookie: session("changed", fsm.ScopeAdmin)})
	f.Apply(fsm.PutUser{Name: "changed", Scope: fsm.ScopeOperator})
	who = append(who, credential{name: "the secret of a session as a token", class: "-", token: "user-admin-of-the-walk"},
		credential{name: "a token in a cookie", class: "-", token: "-", cookie: "admin-of-the-walk"})
	who = append(who, credential{name: "a deleted token", class: "-", token: token("deleted", fsm.ScopeAdmin, time.Time{})})
	f.Apply(fsm.DeleteToken{Name: "deleted"})
	who = append(who, credential{name: "an expired token", class: "-", token: token("expired", fsm.ScopeAdmin, time.Now().Add(time.Minute))})
	f.Later(time.Hour)                                       // ends the token that expires after a minute, but no session
	f.Apply(fsm.PutAccount{ID: "alice", Note: "a customer"}) // any command brings the later time into the state
	return f, who
}

// walkPassword is the hash of "a password of the walk", made once.
func walkPassword() string {
	return "$argon2id$v=19$m=8,t=1,p=1$c2FsdHNhbHRzYWx0$Q+tIyJCYIphOyna2YclveOtS2cfWnBUmWM8li1Sg3JY"
}

// walkSample returns a request for a route. Every scope that mayUse lists for the route may send it, also billing, which may not send some
// of the requests that the function sample returns.
func walkSample(rt route) request {
	q := sample(rt)
	switch rt.ID {
	case "add-block":
		q.body = `{"target":{"vm":"vm-1"},"reason":"unpaid"}`
	case "patch-node":
		q.body = `{"remote":false}`
	case "create-join-token":
		q.body = `{}`
	case "bulk-blocks":
		q.body = `{"add":{"target":{"account":"alice"},"reason":"unpaid"}}`
	case "sync-blocks":
		q.path, q.body = "/v1/sync/unpaid", "alice"
	case "login":
		q.body = `{"user":"user-viewer","password":"a password of the walk"}`
	case "change-password":
		q.body = `{"old":"a password of the walk","new":"another one of the walk"}`
	case "put-codes":
		secret := login.CodeText([]byte("secret of the walk"))
		q.body = `{"password":"a password of the walk","secret":"` + secret + `","code":"` + app(secret) + `"}`
	case "end-session":
		q.path = "/v1/sessions/user-viewer"
	case "put-user":
		q.body = `{"scope":"viewer"}`
	case "lift-reason":
		q.path = "/v1/blocks?vm=vm-1&reason=unpaid"
	case "put-account":
		q.body = `{}`
	case "unblock-block":
		q.body = `{}`
	case "resume-block":
		q.path, q.body = q.path+"?dry_run=true", `{}` // the block is not paused
	case "undo-block", "patch-exemption", "delete-exemption":
		q.path += "?dry_run=true"
	case "forget-vm":
		q.path = "/v1/vms/vm-1?dry_run=true" // the VM runs, so only a dry run succeeds
	}
	return q
}

// withSupportsFilter makes a request that adds or changes a block one about a filter, because support may write no other block.
func withSupportsFilter(t *testing.T, f *apitest.Fleet, rt route, q request) request {
	switch rt.ID {
	case "add-block":
		q.body = `{"target":{"to_vm":"vm-1"},"from":{"prefixes":["203.0.113.9"]},"duration":"1d"}`
	case "patch-block":
		from := &fsm.Senders{Prefixes: []netip.Prefix{mustPrefix(t, "203.0.113.9/32")}}
		b := f.Apply(fsm.AddBlock{Target: fsm.Target{ToVM: "vm-1"}, Terms: fsm.Terms{From: from}, Duration: time.Hour, BySupport: true}).Block
		q.path, q.header = "/v1/blocks/"+b.ID, map[string]string{"If-Match": api.ETag(b.Revision)}
	}
	return q
}

// TestEveryRouteWithEveryCredential sends a request to each route with each credential, valid or not, on a leader and on a follower. A
// refused request must not write anything, and no answer may repeat the token.
//
//test:norace it would take too long with the race detector
func TestEveryRouteWithEveryCredential(t *testing.T) {
	table := mayUse()
	known := map[string]bool{}
	open, backend := newSwapServer(t, false)
	shut, shutBackend := newSwapServer(t, true)
	f, who := walked(t)
	follower, before := f.Follow(), writes(f.Proposals())
	for _, rt := range routes(t) {
		id := rt.ID
		known[id] = true
		allowed, ok := table[id]
		if !ok {
			t.Errorf("%s %s (%s) has no line in mayUse: decide who may use it", rt.Method, rt.Path, id)
			continue
		}
		for _, node := range []string{"leader", "follower"} {
			for _, c := range who {
				open.shared.Background.Wait() // the previous request may still be recording the last use of its session
				shut.shared.Background.Wait()
				if writes(f.Proposals()) != before { // most requests write nothing, and leave a fleet that the next one can use
					f, _ = walked(t)
					follower = f.Follow()
				}
				s := open
				var b api.Backend = f
				if node == "follower" {
					b = follower
				}
				backend.Backend, shutBackend.Backend = b, b
				open.access.Limiter = login.NewLimiter(time.Now) // so that earlier attempts to log in do not count
				q := walkSample(rt)
				q.token = c.token
				if rt.ID == "patch-block" {
					q.header = map[string]string{"If-Match": `"6"`}
				}
				if c.class == "s" && !c.bare {
					q = withSupportsFilter(t, f, rt, q)
				}
				if c.cookie != "" {
					q.header = maps.Clone(q.header)
					if q.header == nil {
						q.header = map[string]string{}
					}
					q.header["Cookie"] = api.SessionCookie + "=" + c.cookie
				}
				if !c.bare {
					if q.header == nil {
						q.header = map[string]string{}
					}
					q.header[api.CSRFHeader] = "1"
				}
				if rt.stream {
					s = shut
				}
				res := s.do(t, q)
				want := "forbidden"
				switch {
				case strings.Contains(allowed, c.class):
					want = "admitted"
				case c.class == "-":
					want = "unauthorized"
				}
				if strings.Contains(allowed, "-") {
					want = "admitted"
				}
				if c.bare && rt.Method != http.MethodGet {
					want = "forbidden"
				}
				check := fmt.Sprintf("%s: %s %s with %s", node, q.method, q.path, c.name)
				wasAnswered(t, check, res, want, c.token, rt.stream)
				if n := writes(f.Proposals()); want != "admitted" && n != before {
					t.Errorf("%s was refused and still written", check)
				}
			}
		}
	}
	for id := range table {
		if !known[id] {
			t.Errorf("%s is not a route", id)
		}
	}
}

// writes counts the commands, except for those that record when and from where a session or token was used. Any request can cause these,
// and the server sends them in the background.
func writes(proposed []fsm.Command) (n int) {
	for _, c := range proposed {
		if !recordsUse(c.Op) {
			n++
		}
	}
	return n
}

func recordsUse(op fsm.Op) bool {
	switch op := op.(type) {
	case fsm.TouchSession, fsm.TouchToken:
		return true
	case fsm.Batch:
		put, is := op.Ops[len(op.Ops)-1].(fsm.PutObject)
		return is && put.Kind == "admin_address"
	}
	return false
}

// wasAnswered compares how a request was answered with what it should be.
func wasAnswered(t *testing.T, check string, res *http.Response, want, secret string, stream bool) {
	t.Helper()
	body, _ := io.ReadAll(res.Body)
	got := "admitted"
	switch {
	case res.StatusCode == http.StatusUnauthorized:
		got = "unauthorized"
		if res.Header.Get("WWW-Authenticate") == "" {
			t.Errorf("%s: 401 without WWW-Authenticate", check)
		}
	case res.StatusCode == http.StatusForbidden:
		got = "forbidden"
	case strings.Contains(check, "/v1/login/oidc") && res.StatusCode == http.StatusNotFound: // none is configured
	case strings.Contains(check, "/v1/sessions/") && res.StatusCode == http.StatusNotFound, res.StatusCode == http.StatusConflict &&
		// the caller uses a token, so it has no session, password or codes
		(strings.Contains(check, "/v1/logout") || strings.Contains(check, "/v1/password") || strings.Contains(check, "/v1/codes")):
	case res.StatusCode/100 != 2 && !stream:
		t.Errorf("%s: %d %s", check, res.StatusCode, body)
	}
	if got != want {
		t.Errorf("%s: %s, want %s: %s", check, got, want, body)
	}
	if len(secret) > 1 && strings.Contains(string(body), secret) {
		t.Errorf("%s: the answer repeats the token: %s", check, body)
	}
}

// TestTheTableIsNotGenerous fails if a line in mayUse allows too much:
//   - Only admins may change protected prefixes and VMs, and the settings.
//   - Only admins may change users, tokens and keys. Only admins and auditors may read these and the audit.
//   - Auditors, viewers and the scope metrics may change nothing but their own session, password and codes.
func TestTheTableIsNotGenerous(t *testing.T) {
	for _, rt := range routes(t) {
		allowed := mayUse()[rt.ID]
		if rt.Method != http.MethodGet && strings.ContainsAny(allowed, "uvm-") {
			switch rt.ID {
			case "login", "logout", "change-password", "new-codes", "put-codes", "end-session": // of the caller alone
			case "search-text": // it only reads: the text is too long for a query
			default:
				t.Errorf("%s %s is open to %s", rt.Method, rt.Path, allowed)
			}
		}
		protects := strings.HasPrefix(rt.Path, "/v1/guards") || rt.Path == "/v1/settings" || strings.HasSuffix(rt.Path, "/source")
		if rt.Method != http.MethodGet && protects && allowed != "a" {
			t.Errorf("%s %s is open to %s", rt.Method, rt.Path, allowed)
		}
		for _, prefix := range []string{"/v1/tokens", "/v1/join-tokens", "/v1/ca", "/v1/gossip-key", "/v1/audit", "/v1/users"} {
			if strings.HasPrefix(rt.Path, prefix) && allowed != "a" && allowed != "" && (rt.Method != http.MethodGet || allowed != "au") {
				t.Errorf("%s %s is open to %s", rt.Method, rt.Path, allowed)
			}
		}
	}
	for _, bad := range [][2]fsm.Scope{
		{"", fsm.ScopeViewer}, {fsm.ScopeAdmin, ""}, {fsm.ScopeAdmin, "root"}, {"root", api.ScopeAny}, {fsm.ScopeMetrics, fsm.ScopeViewer},
		{fsm.ScopeOperator, fsm.ScopeAdmin},
		{fsm.ScopeViewer, fsm.ScopeOperator}, {fsm.ScopeBilling, fsm.ScopeOperator}, {fsm.ScopeBilling, fsm.ScopeViewer},
		{fsm.ScopeBilling, fsm.ScopeMetrics},
		{"", api.ScopeAny},
	} {
		if api.Allows(bad[0], bad[1]) {
			t.Errorf("%q is allowed what needs %q", bad[0], bad[1])
		}
	}
}

// TestBillingMayOnlyBill tries everything that the scope billing must not do, each in a request of its own and as one line of a bulk
// request.
func TestBillingMayOnlyBill(t *testing.T) {
	for _, node := range []string{"leader", "follower"} {
		f, who := walked(t)
		s, backend := newSwapServer(t, false)
		backend.Backend = f
		if node == "follower" {
			backend.Backend = f.Follow()
		}
		bill := who[slices.IndexFunc(who, func(c credential) bool { return c.class == "b" })].token
		abuse := f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Reason: "abuse", Note: "CANARY"}).Block.ID
		prefix := f.Apply(fsm.AddBlock{Target: fsm.Target{Prefix: mustPrefix(t, "203.0.113.9/32")}, Reason: "unpaid"}).Block.ID
		f.Apply(fsm.AddBlock{Target: fsm.Target{List: "feed"}, Reason: "unpaid"})
		before := f.View()
		for _, body := range []string{
			`{"target":{"vm":"vm-1"}}`, `{"target":{"vm":"vm-1"},"reason":"abuse"}`, `{"target":{"vm":"vm-1"},"reason":"Unpaid"}`,
			`{"target":{"prefix":"203.0.113.5"},"reason":"unpaid"}`, `{"target":{"list":"feed"},"reason":"unpaid"}`,
			`{"target":{"vm":"vm-1"},"reason":"unpaid","force":true}`,
			`{"target":{"vm":"vm-1"},"reason":"unpaid","kind":"redirect","redirect_to":"192.0.2.80:80"}`,
		} {
			refused(t, s, request{method: "POST", path: "/v1/blocks", token: bill, body: body}, 403, wire.CodeForbidden)
			refused(t, s, request{method: "POST", path: "/v1/blocks?dry_run=true", token: bill, body: body}, 403, wire.CodeForbidden)
			billElement(t, s, bill, `{"add":`+body+`}`)
			billElement(t, s, bill, body)
		}
		for _, q := range []request{
			{method: "DELETE", path: "/v1/blocks/" + abuse}, {method: "DELETE", path: "/v1/blocks/" + prefix},
			{method: "POST", path: "/v1/blocks/" + abuse + "/confirm"}, {method: "GET", path: "/v1/blocks/" + abuse},
			{method: "GET", path: "/v1/blocks/" + abuse + "/receipts"},
			{method: "PATCH", path: "/v1/blocks/" + abuse, body: `{"note":"x"}`, header: map[string]string{"If-Match": `"1"`}},
			{method: "DELETE", path: "/v1/blocks?vm=vm-1&reason=abuse"}, {method: "DELETE", path: "/v1/blocks?prefix=203.0.113.9&reason=unpaid"},
			{method: "DELETE", path: "/v1/blocks?list=feed&reason=unpaid"},
			{method: "DELETE", path: "/v1/blocks?vm=vm-1&reason=abuse&actor=node:n1"},
		} {
			q.token = bill
			refused(t, s, q, 403, wire.CodeForbidden)
		}
		for _, line := range []string{
			`{"lift":{"id":"` + abuse + `"}}`, `{"patch":{"id":"` + prefix + `","note":"x"}}`,
			`{"lift":{"target":{"vm":"vm-1"},"reason":"abuse"}}`, `{"lift":{"target":{"prefix":"203.0.113.9"},"reason":"unpaid"}}`,
		} {
			billElement(t, s, bill, line)
		}
		if f.View().CountActive() != before.CountActive() {
			t.Errorf("%s: %d blocks are active, %d were", node, f.View().CountActive(), before.CountActive())
		}
		// Answers to billing have only the block that billing may lift.
		for _, path := range []string{"/v1/blocks?state=all", "/v1/vms/vm-1", "/v1/accounts/alice"} {
			b, _ := io.ReadAll(s.do(t, request{method: "GET", path: path, token: bill}).Body)
			if strings.Contains(string(b), "CANARY") || strings.Contains(string(b), `"`+abuse+`"`) || path == "/v1/blocks?state=all" &&
				strings.Count(string(b), `"id":"b`) != 1 {
				t.Errorf("%s: %s shows %s", node, path, b)
			}
		}
		if st := decode[wire.Status](t, s.do(t, request{path: "/v1/status", token: bill}), 200); !st.Quorum ||
			st.Counts != (wire.Counts{}) || len(st.Problems) != 0 {
			t.Errorf("%s: the status is %+v", node, st)
		}
		b, _ := io.ReadAll(s.do(t, request{method: "POST", path: "/v1/blocks?dry_run=true", token: bill,
			body: `{"target":{"vm":"vm-1"},"reason":"unpaid"}`}).Body)
		if strings.Contains(string(b), "CANARY") || !strings.Contains(string(b), `"impact"`) {
			t.Errorf("%s: a preview shows %s", node, b)
		}
	}
}

// billElement sends a bulk request whose second line billing must not send, and expects that only this line is refused.
func billElement(t *testing.T, s *Server, token, line string) {
	t.Helper()
	good := `{"patch":{"id":"b1","note":"paid soon"}}`
	q := request{method: "POST", path: "/v1/blocks/bulk", token: token, body: good + "\n" + line + "\n" + good}
	res := s.do(t, q)
	body, _ := io.ReadAll(res.Body)
	lines := strings.Split(strings.TrimSpace(string(body)), "\n")
	if res.StatusCode != http.StatusOK || len(lines) != 3 || !strings.Contains(lines[1], `"status":403`) ||
		!strings.Contains(lines[0], `"status":200`) || !strings.Contains(lines[2], `"status":200`) {
		t.Errorf("%s among others: %d %s", line, res.StatusCode, body)
	}
	q.path += "?atomic=true"
	if res := s.do(t, q); res.StatusCode != http.StatusConflict {
		t.Errorf("%s in an atomic request: %d", line, res.StatusCode)
	}
}

// TestBillingFindsWhatWasJustMadeElsewhere: a node that lags behind asks the fleet before it says that there is no such
// block, and refuses if it can't.
func TestBillingFindsWhatWasJustMadeElsewhere(t *testing.T) {
	f, who := walked(t)
	bill := who[slices.IndexFunc(who, func(c credential) bool { return c.class == "b" })].token
	node := f.Follow()
	s, b := newSwapServer(t, false)
	b.Backend = node
	node.View()
	node.Cut(true)
	made := f.Apply(fsm.AddBlock{Target: fsm.Target{Account: "alice"}, Reason: "unpaid"}).Block.ID
	f.Set(func() { f.StrongRead = func(ctx context.Context) (uint64, error) { return 0, fsm.ErrUnavailable } })
	refused(t, s, request{method: "DELETE", path: "/v1/blocks/" + made, token: bill}, 503, wire.CodeNoQuorum)
	f.Set(func() { f.StrongRead = nil })
	node.Cut(false)
	if res := s.do(t, request{method: "DELETE", path: "/v1/blocks/" + made, token: bill}); res.StatusCode != http.StatusOK {
		t.Errorf("lifting answers %d", res.StatusCode)
	}
}
