package httpapi

import (
	"net/http"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// Two billing systems suspend the same VM. When one of them lifts only the blocks of its own actor, the block of the other stays.
func TestLiftByActor(t *testing.T) {
	f := newFleet(t)
	f.RunVM("vm-1", "web", "n1", "192.0.2.7")
	s := newServer(t, f)
	const mine, theirs = adminToken, operatorToken // token:root and token:staff
	suspend := request{method: "POST", path: "/v1/blocks", body: `{"target":{"vm":"web"},"reason":"unpaid"}`, token: mine}
	lift := request{method: "DELETE", path: "/v1/blocks?vm=web&reason=unpaid&actor=token:root", token: mine,
		header: map[string]string{"Idempotency-Key": "paid-17"}}
	active := func() string {
		var ids strings.Builder
		for b := range f.View().ActiveOn(fsm.Target{VM: "vm-1"}) {
			ids.WriteString(b.ID + " ")
		}
		return ids.String()
	}
	decode[wire.Block](t, s.do(t, suspend), 201)
	suspend.token = theirs
	decode[wire.Block](t, s.do(t, suspend), 201)

	dry := lift
	dry.path += "&dry_run=true"
	if p := decode[wire.Preview](t, s.do(t, dry), 200); len(p.Would.Blocks) != 1 || p.Would.Blocks[0].ID != "b1" ||
		p.Impact == nil || active() != "b1 b2 " {
		t.Errorf("the dry run says %+v, and %sare active", p, active())
	}
	for _, replay := range []string{"", "true"} { // the retry finds nothing to lift, and still returns the lifted block
		res := s.do(t, lift)
		page := decode[wire.Page[wire.Block]](t, res, 200)
		if len(page.Items) != 1 || page.Items[0].ID != "b1" || page.Items[0].State != "lifted" ||
			res.Header.Get("Idempotency-Replayed") != replay {
			t.Errorf("replayed %q, want %q: %+v", res.Header.Get("Idempotency-Replayed"), replay, page)
		}
	}
	if active() != "b2 " {
		t.Errorf("%sare active, want b2 of the other system", active())
	}
	lift.header = nil
	refused(t, s, lift, 404, wire.CodeNotFound)
	if p := decode[wire.Preview](t, s.do(t, dry), 200); p.Would.Problem == nil || p.Would.Problem.Code != wire.CodeNotFound {
		t.Errorf("the dry run says %+v", p)
	}

	// After a day, the key can be used for a new request.
	suspend.token = mine
	decode[wire.Block](t, s.do(t, suspend), 201)
	lift.header = map[string]string{"Idempotency-Key": "paid-17"}
	f.Later(day + 1)
	f.Apply(fsm.DeclareVM{ID: "other"})
	if page := decode[wire.Page[wire.Block]](t, s.do(t, lift), 200); page.Items[0].ID != "b3" || active() != "b2 " {
		t.Errorf("after a day: %+v, %sare active", page, active())
	}
}

// "me" is the caller wherever an actor is named.
func TestActorMe(t *testing.T) {
	f := newFleet(t)
	f.RunVM("vm-1", "web", "n1", "198.51.100.7")
	s := newServer(t, f)
	for _, token := range []string{adminToken, operatorToken, operatorToken} {
		q := request{method: "POST", path: "/v1/blocks", body: `{"target":{"vm":"web"},"reason":"unpaid"}`, token: token}
		decode[wire.Block](t, s.do(t, q), 201)
	}
	list := func() int {
		res := s.do(t, request{method: "GET", path: "/v1/blocks?actor=me", token: operatorToken})
		return len(decode[wire.Page[wire.Block]](t, res, 200).Items)
	}
	if n := list(); n != 2 {
		t.Errorf("%d blocks are listed", n)
	}
	const lift = `{"lift":{"target":{"vm":"web"},"reason":"unpaid","actor":"me"}}`
	if got, _ := bulk(t, s, "", lift, 200, "token", adminToken); len(got[0].Blocks) != 1 {
		t.Errorf("%+v", got)
	}
	res := s.do(t, request{method: "DELETE", path: "/v1/blocks?vm=web&reason=unpaid&actor=me", token: operatorToken})
	lifted := decode[wire.Page[wire.Block]](t, res, 200)
	if len(lifted.Items) != 2 || list() != 0 {
		t.Errorf("lifted %+v", lifted)
	}
}

// A bulk request can lift by actor, as a single request can, and a retry gets the same answer.
func TestBulkLiftByActor(t *testing.T) {
	f := newFleet(t)
	f.RunVM("vm-1", "web", "n1", "192.0.2.7")
	s := newServer(t, f)
	for _, token := range []string{adminToken, operatorToken} { // b1 of token:root, b2 of token:staff
		decode[wire.Block](t, s.do(t, request{method: "POST", path: "/v1/blocks", body: `{"target":{"vm":"web"},"reason":"unpaid"}`,
			token: token}), 201)
	}
	body := strings.Join([]string{
		`{"target":{"account":"a"}}`,
		`{"lift":{"target":{"vm":"web"},"reason":"unpaid","actor":"token:root"}}`,
		`{"lift":{"target":{"vm":"web"},"reason":"unpaid","actor":"token:nobody"}}`,
		`{"lift":{"id":"b2","actor":"token:root"}}`,
		`{"target":{"account":"b"}}`,
	}, "\n")
	if got, _ := bulk(t, s, "?atomic=true", body, 409); got[1].Problem.Code != wire.CodeInvalid {
		t.Errorf("atomic: %+v", got[1].Problem)
	}
	if got, _ := bulk(t, s, "?dry_run=true", body, 200); codes(got) != "201 200 not_found invalid 201" || f.View().CountActive() != 2 {
		t.Errorf("dry run: %s", codes(got))
	}
	for _, replayed := range []string{"", "true"} {
		got, res := bulk(t, s, "", body, 200, "Idempotency-Key", "paid")
		if codes(got) != "201 200 not_found invalid 201" || len(got[1].Blocks) != 1 || got[1].Blocks[0].ID != "b1" ||
			got[1].Blocks[0].State != "lifted" {
			t.Errorf("%s: %+v", codes(got), got[1])
		}
		if now := res.Header.Get("Idempotency-Replayed"); now != replayed {
			t.Errorf("replayed %q, want %q", now, replayed)
		}
	}
	if b, ok := f.View().Block("b2"); !ok || b.State != fsm.BlockActive || f.View().CountActive() != 3 {
		t.Errorf("the other system's block is %v, and %d are active", b.State, f.View().CountActive())
	}
}

// TestALiftThatFindsNothingNamesTheBlock that somebody wanted to lift.
func TestALiftThatFindsNothingNamesTheBlock(t *testing.T) {
	f := newFleet(t)
	f.RunVM("vm-1", "web", "n1", "192.0.2.7")
	f.Apply(fsm.DeclareVM{ID: "vm-1", Owner: "alice"})
	f.Apply(fsm.AddBlock{Target: fsm.Target{Account: "alice"}, Reason: "unpaid"})
	f.Apply(fsm.AddBlock{Target: fsm.Target{Prefix: mustPrefix(t, "192.0.2.7/32")}, Reason: "abuse"})
	f.Apply(fsm.AddBlock{Target: fsm.Target{Prefix: mustPrefix(t, "192.0.2.0/28")}, Reason: "scan"})
	s := newServer(t, f)
	for reason, want := range map[string]string{
		"unpaid": "; block b1 on its account alice does",
		"abuse":  "; block b2 on its address 192.0.2.7 does",
		"scan":   "; block b3 on an address in 192.0.2.0/28 does",
		"legal":  "",
	} {
		p := decode[wire.Problem](t, s.do(t, request{method: "DELETE", path: "/v1/blocks?vm=web&reason=" + reason}), 404)
		if want = `reason: no block on vm-1 has the reason "` + reason + `"` + want; p.Detail != want {
			t.Errorf("%q, want %q", p.Detail, want)
		}
	}
}

// TestLiftOfAForgottenVM checks a lift by VM id and reason after the VM was removed from the registry.
func TestLiftOfAForgottenVM(t *testing.T) {
	f := newFleet(t)
	f.Apply(fsm.DeclareVM{ID: "vm205"})
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm205"}, Reason: "unpaid"})
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm205"}, Reason: "abuse"})
	f.Apply(fsm.ForgetVM{ID: "vm205"})
	s := newServer(t, f)
	lift := func(query string) *http.Response {
		t.Helper()
		return s.do(t, request{method: "DELETE", path: "/v1/blocks?" + query})
	}
	got := decode[wire.Page[wire.Block]](t, lift("vm=vm205&reason=unpaid"), 200)
	if len(got.Items) != 1 || got.Items[0].Reason != "unpaid" || got.Items[0].State != "lifted" {
		t.Errorf("lifted %+v", got.Items)
	}
	for query, want := range map[string]wire.Code{"vm=vm205&reason=unpaid": wire.CodeNotFound, "vm=vm206&reason=unpaid": wire.CodeVMNotFound} {
		if p := decode[wire.Problem](t, lift(query), 404); p.Code != want {
			t.Errorf("%s: %+v", query, p)
		}
	}
}
