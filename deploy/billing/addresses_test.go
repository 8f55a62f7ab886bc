package billing_test

import (
	"bytes"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/billing"
	"github.com/palisade/palisade/deploy/billing/whmcstest"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

// addressShop is WHMCS with address fields, and its fleet.
type addressShop struct {
	t     *testing.T
	fleet *apitest.Fleet
	whmcs *whmcstest.WHMCS
}

func newAddressShop(t *testing.T, f *apitest.Fleet, server string) *addressShop {
	t.Helper()
	testenv.NeedPrograms(t, "php")
	w, err := whmcstest.New(t.TempDir(), []string{server}, token, "")
	if err != nil {
		t.Fatal(err)
	}
	s := &addressShop{t, f, w}
	s.configure(`'by' => 'id', 'address_fields' => ['dedicatedip', 'assignedips']`)
	return s
}

func (s *addressShop) configure(settings string) {
	s.t.Helper()
	if err := s.whmcs.Configure(settings); err != nil {
		s.t.Fatal(err)
	}
}

// run runs an action whose log must contain wantLog, or be empty if wantLog is.
func (s *addressShop) run(action, wantLog string) {
	s.t.Helper()
	words := strings.Fields(action)
	log, err := s.whmcs.Run(s.t.Context(), words[0], words[1:]...)
	if err != nil || !strings.Contains(log, wantLog) || wantLog == "" && log != "" {
		s.t.Errorf("%s: %v; the log says %q, want %q", action, err, log, wantLog)
	}
}

func (s *addressShop) check(want string) {
	s.t.Helper()
	out, _ := s.whmcs.Check(s.t.Context())
	wantText(s.t, out, want)
}

func wantReported(t *testing.T, f *apitest.Fleet, service, want string) {
	t.Helper()
	if s, _ := syncstate.Read(f.View(), "token:billing", fsm.ReasonUnpaid).Service(service); s.Addresses != want {
		t.Errorf("service %s has the addresses %q, want %q", service, s.Addresses, want)
	}
}

func TestWHMCSReportsAddresses(t *testing.T) {
	t.Parallel()
	f, server := newSeller(t)
	s := newAddressShop(t, f, server)
	s.run("create vm-1 ip=203.0.113.1 ips=203.0.113.1%0D%0A2001:db8:1::/64", "")
	wantReported(t, f, "1", "2001:db8:1::/64 203.0.113.1")
	s.run("create vm-2 ip=203.0.113.2", "")
	s.run("edit vm-1 ip=203.0.113.9 ips=", "")
	s.run("edit vm-2 ip=", "")
	s.check("would report 203.0.113.9 for service 1\nwould report no address for service 2\n")
	s.check("WRONG: the address 203.0.113.9 is ignored: reported addresses don't count until you name your networks")
	wantReported(t, f, "2", "203.0.113.2")
	s.run("cron", "")
	wantReported(t, f, "1", "203.0.113.9")
	wantReported(t, f, "2", "")
	wantDeclared(t, f, "vm-1", "42[]")

	observe(f, "vm-2", fsm.PhaseRemoved)
	s.configure(`'address_fields' => [fn ($id) => null]`)
	s.check("gone or powered off\n\nservice 1 has no value")
}

func TestWHMCSReportsARangeWhole(t *testing.T) {
	t.Parallel()
	f, server := newSeller(t)
	newAddressShop(t, f, server).run("create vm-1 ip=203.0.113.1 ips=203.0.113.4%20-%20203.0.113.7", "")
	wantReported(t, f, "1", "203.0.113.1 203.0.113.4/30")
}

func TestAFieldThatCannotBeReadRemovesNoAddress(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ settings, log, second string }{
		"a function throws": {`'address_fields' => ['assignedips', fn ($id) => $id === 1 ? throw new Exception('down') : ['203.0.113.7']]`,
			"stay as they are: service 1: down", "203.0.113.7"},
		"a function returns null":  {`'address_fields' => [fn ($id) => null]`, "", "203.0.113.2"},
		"a function returns false": {`'address_fields' => [fn ($id) => false]`, "", "203.0.113.2"},
		"the field is missing":     {`'address_fields' => ['assignedips', 'ips']`, `one field "ips" that only staff`, "203.0.113.2"},
		"customers can write it": {`'products' => [1, 2], 'field' => fn ($id) => "vm-$id", 'address_fields' => ['vmid']`,
			`one field "vmid" that only staff`, "203.0.113.2"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, server := newSeller(t)
			s := newAddressShop(t, f, server)
			s.run("create vm-1 ip=203.0.113.1", "")
			s.run("create vm-2 ip=203.0.113.2 client=2", "")
			s.run("edit vm-1 status=Suspended", "")
			s.configure(c.settings)
			s.run("cron", c.log)
			wantBlocked(t, f, "vm-1")
			wantReported(t, f, "1", "203.0.113.1")
			wantReported(t, f, "2", c.second)
		})
	}
}

func TestFOSSBillingReportsAddresses(t *testing.T) {
	t.Parallel()
	f, server := newSeller(t)
	dir := t.TempDir()
	if err := whmcstest.Install(dir, billing.Bundles()["fossbilling"], []string{server}, token, ""); err != nil {
		t.Fatal(err)
	}
	configure(t, filepath.Join(dir, "modules/Palisade"), "'by' => 'name'", "'by' => 'id'", "_fields' => []", "_fields' => ['ip', 'more']")
	for _, c := range []struct{ event, meta, want string }{
		{"OrderActivate", `'ip', '203.0.113.1'`, "203.0.113.1"},
		{"CronRun", `'mistyped', '203.0.113.2'`, "203.0.113.1"},
		{"CronRun", `'ip', ''`, ""},
	} {
		script := `<?php $pdo->exec("INSERT INTO client_order_meta VALUES (NULL, 1, ` + c.meta + `)");`
		if err := os.WriteFile(filepath.Join(dir, "test.php"), []byte(script), 0o600); err != nil {
			t.Fatal(err)
		}
		php(t, "testdata/fossbilling.php", dir, c.event, `[[1, "active", "", "vm-1"]]`)
		wantReported(t, f, "1", c.want)
	}
}

func TestNoPaymentDependsOnAddresses(t *testing.T) {
	t.Parallel()
	f, server := newSeller(t)
	s := newAddressShop(t, f, intercept(t, server, func(w http.ResponseWriter, r *http.Request) bool {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		hasAddresses := bytes.Contains(body, []byte(`"addresses"`))
		if hasAddresses {
			w.WriteHeader(http.StatusRequestTimeout)
		}
		return hasAddresses
	}))
	if _, err := s.whmcs.Run(t.Context(), "create", "vm-1", "ip=203.0.113.1"); err != nil {
		t.Fatal(err)
	}
	s.run("suspend vm-1", "")
	s.run("unsuspend vm-1", "")
	wantBlocked(t, f, "")
	s.run("suspend vm-1", "")
	wantBlocked(t, f, "vm-1")
	s.run("edit vm-1 status=Active", "")
	s.run("cron", "reporting the addresses failed")
	wantBlocked(t, f, "")
}

func TestTrustedNamesGiveOwnersAndAddresses(t *testing.T) {
	t.Parallel()
	f, server := newSeller(t)
	const advice = "palisade billing trust-names"
	s := newAddressShop(t, f, server)
	s.configure(`'by' => 'name'`)
	s.run("create web ip=203.0.113.1", "")
	s.run("cron", advice)
	s.run("suspend web", "")
	wantBlocked(t, f, "vm-1")
	wantDeclared(t, f, "vm-1", "[]")
	s.configure(`'address_fields' => []`)
	s.run("cron", "")
	s.check(advice)

	state := syncstate.Read(f.View(), "token:billing", fsm.ReasonUnpaid)
	state.TrustsNames = true
	f.Apply(state.Claim())
	s.configure(`'address_fields' => ['dedicatedip']`)
	s.check("would set the owner of web to 42\n")
	s.run("create mail ip=203.0.113.2 client=7", "")
	wantDeclared(t, f, "vm-2", "7[]")
	wantReported(t, f, "2", "203.0.113.2")
	f.RunVM("vm-3", "mail", "n1")
	s.run("cron", "")
	wantDeclared(t, f, "vm-1", "42[]")
	wantReported(t, f, "1", "203.0.113.1")
	wantDeclared(t, f, "vm-2", "7[]") // its name is ambiguous now
	wantDeclared(t, f, "vm-3", "[]")
}
