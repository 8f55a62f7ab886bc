package httpapi

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
)

// tokenWith makes a token with a scope.
func tokenWith(f *apitest.Fleet, scope fsm.Scope) string {
	text := string(scope) + "-secret-0123456789"
	f.Apply(fsm.CreateToken{Name: string(scope), Scope: scope, Hash: sha256.Sum256([]byte(text))})
	return text
}

// TestBillingPostponesAccounts: billing may set do_not_block_until of an account, as far ahead as the settings allow, and touches neither
// the note nor a later time that an admin has set.
func TestBillingPostponesAccounts(t *testing.T) {
	f := newFleet(t)
	s, bill := newServer(t, f), tokenWith(f, fsm.ScopeBilling)
	in := func(d time.Duration) string {
		return time.Now().Add(d).UTC().Truncate(time.Second).Format(time.RFC3339)
	}
	put := func(token, until string) request {
		return request{method: "PUT", path: "/v1/accounts/ann", token: token, body: fmt.Sprintf(`{"do_not_block_until":%q}`, until)}
	}
	const day = 24 * time.Hour
	f.Apply(fsm.PutAccount{ID: "ann", Note: "pays by invoice"})
	a := decode[wire.Account](t, s.do(t, put(bill, in(13*day))), 200)
	if a.Note != "" || a.DoNotBlockUntil.IsZero() {
		t.Errorf("billing is answered %+v", a)
	}
	if stored, _ := f.View().Account("ann"); stored.Note != "pays by invoice" {
		t.Errorf("the note became %q", stored.Note)
	}
	if p := refused(t, s, put(bill, in(15*day)), 403, wire.CodeForbidden); !strings.Contains(p.Detail,
		`needs "admin"; billing may choose and change times until`) {
		t.Errorf("too far ahead: %s", p.Detail)
	}
	if p := refused(t, s, put(operatorToken, in(3*day)), 403, wire.CodeForbidden); !strings.Contains(p.Detail, `needs "billing" or "admin"`) {
		t.Errorf("an operator is told %s", p.Detail)
	}
	settings := decode[wire.Settings](t, s.do(t, request{path: "/v1/settings"}), 200)
	settings.BillingGrace = "30d"
	s.do(t, request{method: "PUT", path: "/v1/settings",
		body: fmt.Sprintf(`{"max_vms":%d,"max_addresses":%d,"redirect":{"title":"","text":"","link":""},"billing_grace":"30d"}`, settings.MaxVMs,
			settings.MaxAddresses)})
	decode[wire.Account](t, s.do(t, put(bill, in(15*day))), 200)
	decode[wire.Account](t, s.do(t, put("", in(300*day))), 200)
	refused(t, s, put(bill, in(day)), 403, wire.CodeForbidden) // an admin has set a later time
	refused(t, s, request{method: "PUT", path: "/v1/accounts/ann", token: bill, body: `{"note":"mine"}`}, 403, wire.CodeForbidden)
}

// TestBillingSetsOwners: billing may change the owner of a VM and nothing else, and can neither free a VM nor cut it off that way.
func TestBillingSetsOwners(t *testing.T) {
	f := newFleet(t)
	s, bill := newServer(t, f), tokenWith(f, fsm.ScopeBilling)
	f.Apply(fsm.DeclareVM{ID: "vm-1", Name: "web", Owner: "ann"})
	put := func(body string) request {
		return request{method: "PUT", path: "/v1/vms/vm-1", token: bill, body: body}
	}
	if vm := decode[wire.VM](t, s.do(t, put(`{"owner":"bob"}`)), 200); vm.Owner != "bob" || vm.Name != "web" {
		t.Errorf("the VM is %+v", vm)
	}
	decode[wire.VM](t, s.do(t, put(`{"owner":"ann","name":"web","source_guard":"inherit"}`)), 200) // unchanged values may be sent
	for _, body := range []string{`{"owner":"bob","name":"www"}`, `{"owner":"bob","addresses":["192.0.2.9"]}`,
		`{"owner":"bob","source_guard":"on"}`, `{"owner":"bob","do_not_block_until":"2099-01-01T00:00:00Z"}`} {
		refused(t, s, put(body), 403, wire.CodeForbidden)
	}
	refused(t, s, request{method: "PUT", path: "/v1/vms/vm-9", token: bill, body: `{"owner":"bob"}`}, 404, wire.CodeNotFound)
	f.Apply(fsm.AddBlock{Target: fsm.Target{Account: "eve"}, Reason: "abuse", Note: "CANARY"})
	p := refused(t, s, put(`{"owner":"eve"}`), 403, wire.CodeForbidden)
	if !strings.Contains(p.Detail, `account eve is blocked for another reason`) ||
		!strings.Contains(p.Detail, `needs "operator" or "admin"`) || strings.Contains(p.Detail, "abuse") {
		t.Errorf("the refusal says %s", p.Detail)
	}
	f.Apply(fsm.DeclareVM{ID: "vm-1", Name: "web", Owner: "eve"})
	refused(t, s, put(`{"owner":"ann"}`), 403, wire.CodeForbidden)
	if vm, _ := f.View().VM("vm-1"); vm.Owner != "eve" {
		t.Errorf("the owner became %s", vm.Owner)
	}
}
