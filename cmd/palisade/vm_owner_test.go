package main

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
)

// newPolicyFleet returns a fleet whose VM web has a policy of its own.
func newPolicyFleet(t *testing.T) *editFleet {
	f := newEmptyEditFleet(t)
	f.Apply(fsm.FinishUpgrade{Format: fsm.Format})
	f.mustCall(http.MethodPut, "/v1/policies/p", []byte(`{"vm":"web"}`))
	return f
}

func TestAChangeOfOwnerSaysWhatItEnds(t *testing.T) {
	f := newPolicyFleet(t)
	f.expect(cli.ExitOK, "vm set web --owner 42 --same-customer", "")
	f.expect(cli.ExitOK, "exemption add web --port tcp/25", "")
	f.expect(cli.ExitUsage, "vm set web --same-customer", "give --owner")
	for _, c := range []struct {
		flags, answer, owner string
		exempt               bool
	}{{"24", "", "42", true}, {"24", "s", "24", true}, {"42 --yes --dry-run", "", "24", true}, {"7", "a", "7", false}} {
		_, screen := f.onTerminal("vm set web --owner "+c.flags, c.answer)
		vm, _ := f.View().VM("vm-1")
		told := strings.Contains(screen, "tcp/25") && strings.Contains(screen, "it loses its policy")
		if exempt := len(f.View().ExemptionsOf(vm)) > 0; vm.Owner != c.owner || exempt != c.exempt || !told {
			t.Errorf("%+v: owner %q, exempt %t:\n%s", c, vm.Owner, exempt, screen)
		}
	}
}

func TestConfirmingAnOwnerNamesTheFiltersThatEnd(t *testing.T) {
	for _, c := range []struct {
		flags, answer string
		filters, kept int
	}{
		{"--new-customer", "n", 2, 2}, {"--new-customer", "y", 0, 0}, {"--owner bob", "", 2, 2}, {"--owner bob", "a", 0, 0},
		{"--owner bob --same-customer", "n", 2, 2}, {"--owner bob --same-customer", "y", 1, 0},
	} {
		f := newPolicyFleet(t)
		f.expect(cli.ExitOK, "vm set web --owner ann --same-customer", "")
		f.expect(cli.ExitOK, "block add web --port ssh --except-from 203.0.113.9", "")
		f.expect(cli.ExitOK, "block add ann --account --from 198.51.100.7", "")
		f.Apply(fsm.DeclareVM{ID: "vm-1", Owner: "bob", OwnerOnly: true})
		if out, _ := f.expect(cli.ExitOK, "vm show web", ""); !strings.Contains(out, "it has kept b1, b2 of a former owner") {
			t.Error(out)
		}
		_, screen := f.onTerminal("vm set web "+c.flags, c.answer)
		vm, _ := f.View().VM("vm-1")
		filters, kept := len(f.View().FiltersOf(vm)), len(f.View().KeptBlocks(vm))
		if filters != c.filters || kept != c.kept || !strings.Contains(screen, "198.51.100.7) no longer protects it") {
			t.Errorf("%+v: %d filters, %d of them in question:\n%s", c, filters, kept, screen)
		}
	}
}

func TestAnExemptionNamesItsLastDay(t *testing.T) {
	f := newPolicyFleet(t)
	for _, c := range [][2]string{{"friday", "Friday"}, {"2035-01-05", "Thursday, 4 Jan"}} {
		if out, _ := f.expect(cli.ExitOK, "exemption add web --reason unpaid --until "+c[0], ""); !strings.Contains(out, "(last day: "+c[1]) {
			t.Errorf("until %s: %s", c[0], out)
		}
	}
	for _, line := range []string{"exemption ls", "exemption ls -o csv"} {
		if out, _ := f.expect(cli.ExitOK, line, ""); !strings.Contains(out, "2035-01-05") || strings.Contains(out, "last day") {
			t.Errorf("%s: %s", line, out)
		}
	}
}

// mustCall sends a request that must succeed, and returns the answer.
func (f *editFleet) mustCall(method, path string, body []byte) []byte {
	f.t.Helper()
	r, w := httptest.NewRequest(method, path, bytes.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
	r.Header.Set("Content-Type", "application/json")
	f.handler.ServeHTTP(w, r)
	if w.Code != http.StatusOK {
		f.t.Fatalf("%s %s %s: %d %s", method, path, body, w.Code, w.Body)
	}
	return w.Body.Bytes()
}

func TestAVMShowsItsService(t *testing.T) {
	f := newPolicyFleet(t)
	for _, year := range []string{"1998", "1999"} { // the second report changes no service
		f.mustCall(http.MethodPost, "/v1/billing/services?by=id&complete=true&queried_at="+year+"-06-15T00:00:00Z",
			[]byte(`{"id":"17","client":"42","vm":"vm-1","state":"suspended"}`))
		if out, _ := f.expect(cli.ExitOK, "vm show web", ""); !strings.Contains(out, "17 of client 42: suspended, reported "+year) {
			t.Error(out)
		}
	}
}

func TestPutAcceptsWhatGetHasReturned(t *testing.T) {
	f := newPolicyFleet(t)
	f.expect(cli.ExitOK, "account set 42 --note vip", "")
	f.expect(cli.ExitOK, "settings set --max-vms 9", "")
	for _, path := range []string{"/v1/settings", "/v1/accounts/42"} {
		f.mustCall(http.MethodPut, path, f.mustCall(http.MethodGet, path, nil))
	}
	var policies struct{ Items, Recommended []json.RawMessage }
	if err := json.Unmarshal(f.mustCall(http.MethodGet, "/v1/policies", nil), &policies); err != nil || len(policies.Items) == 0 {
		t.Fatal(policies, err)
	}
	for _, policy := range append(policies.Items, policies.Recommended...) {
		f.mustCall(http.MethodPut, "/v1/policies/p", policy)
	}
}
