package billing_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/billing"
	"github.com/palisade/palisade/deploy/billing/whmcstest"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

// addLookalikes adds VMs whose numbers, names and owners are like those of others.
func addLookalikes(f *apitest.Fleet) {
	f.RunVM("pve-142", "shop.example.org", "n1", "192.0.2.142")
	f.RunVM("pve-143", "vps-192.0.2.90", "n1", "192.0.2.143")
	f.RunVM("pve-144", "pve-145", "n1", "192.0.2.144")
	for vm, owner := range map[string]string{"pve-142": "7", "pve-143": "142", "pve-144": "8"} {
		f.Apply(fsm.DeclareVM{ID: vm, Owner: owner})
	}
	f.Apply(fsm.DeclareVM{ID: "pve-143", Owner: "142", Addresses: []netip.Prefix{netip.MustParsePrefix("2001:db8:143::/64")}})
}

// configure replaces texts in config.php of an installation.
func configure(t *testing.T, folder string, replacements ...string) {
	t.Helper()
	file := filepath.Join(folder, "config.php")
	text, err := os.ReadFile(file)
	if err == nil {
		err = os.WriteFile(file, []byte(strings.NewReplacer(replacements...).Replace(string(text))), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestTheClientFindsExactlyOneVM(t *testing.T) {
	f, url := newFleet(t)
	addLookalikes(f)
	var reported []fsm.Assignment
	for _, address := range []string{"192.0.2.77/32", "192.0.2.143/32", "2001:db8:143::/64"} {
		reported = append(reported, fsm.Assignment{Prefix: netip.MustParsePrefix(address), Use: fsm.UseOnNIC})
	}
	f.Apply(fsm.AssignAddresses{ID: "pve-143", Source: fsm.SourceBilling, Assignments: reported})
	f.Apply(fsm.AssignAddresses{ID: "pve-144", Source: fsm.SourceBilling, Assignments: reported[:1]})
	f.Apply(fsm.AssignAddresses{ID: "pve-144", Source: fsm.SourceHypervisor, Assignments: reported[:1]})
	for _, c := range []struct{ name, by, owner, says string }{
		{"192.0.2.77", "address", "", `"id":"pve-144"`}, // billing's stale list must not choose whom to cut off
		{"192.0.2.143", "address", "", `"id":"pve-143"`},
		{"192.0.2.9", "", "", "vm_not_found"},
		{"192.0.2.14", "address", "", "vm_not_found"},
		{"shop.example.org", "address", "", "vm_not_found"},
		{"2001:db8:143::7", "address", "", `"id":"pve-143"`},
		{"pve-145", "id", "", "vm_not_found"},
		{"..", "id", "", "vm_not_found"},
		{"pve-145", "name", "8", `"id":"pve-144"`},
		{"pve-142", "name", "", "vm_not_found"},
		{"pve-142", "id", "142", "other_owner"},
		{"vm-1", "id", "142", `"id":"vm-1"`},
	} {
		options := map[string]string{"by": c.by, "owner": c.owner}
		if c.by == "" {
			options = map[string]string{}
		}
		if got := call(t, []string{url}, "vm", c.name, options); !strings.Contains(got, c.says) {
			t.Errorf("%+v: %s", c, got)
		}
	}
	if got := call(t, []string{url}, "suspend", "192.0.2.9"); blocked(f) != "" {
		t.Errorf("%s, and blocked are %q", got, blocked(f))
	}
}

func TestTheClientSaysWhatIsNotDone(t *testing.T) {
	f, url := newFleet(t)
	f.Set(func() { f.Peers["n1"].Open = "its interface can't be filtered" })
	if got := call(t, []string{url}, "suspend", "web"); !strings.Contains(got, "not_cut_off") || !strings.Contains(got, "web is not cut off") {
		t.Error(got)
	}
	// A node without quorum answers writes only after the client has given up on it.
	waits := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/readyz" {
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = w.Write([]byte(`{"code":"not_ready","detail":"no contact with a leader that has quorum"}`))
			return
		}
		<-r.Context().Done()
	}))
	defer waits.Close()
	if got := call(t, []string{waits.URL, waits.URL}, "unsuspend", "web"); !strings.Contains(got, `"problem":"no_quorum"`) {
		t.Error(got)
	}
}

func TestWHMCSNamesOnlyTheVMOfAService(t *testing.T) {
	testenv.NeedPrograms(t, "php")
	f, url := newFleet(t)
	addLookalikes(f)
	dir := t.TempDir()
	w, err := whmcstest.New(dir, []string{url}, token, "")
	if err != nil {
		t.Fatal(err)
	}
	folder := filepath.Join(dir, "includes/palisade")
	run := func(want, says, action string, service ...string) {
		t.Helper()
		log, err := w.Run(t.Context(), action, service...)
		if err != nil || blocked(f) != want || !strings.Contains(log, says) || says == "" && log != "" {
			t.Errorf("after %s %v blocked are %q, want %q; %v %s", action, service, blocked(f), want, err, log)
		}
	}
	configure(t, folder, "'by' => 'name'", "'by' => 'id'", "'vm_prefix' => ''", "'vm_prefix' => 'pve-'")
	run("", "", "create", "192.0.2.143", "client=7", "vmid=142")
	run("", "", "create", "shop.example.org", "client=9", "product=3")
	run("", "", "create", "typing-error", "client=9", "vmid=144")
	run("", "", "suspend", "192.0.2.143", "addon=1")
	run("", "", "suspend", "shop.example.org")
	run("", `pve-144 belongs to account "8", not to "9"`, "suspend", "typing-error")
	run("pve-142", "", "suspend", "192.0.2.143")
	run("pve-142", "", "terminate", "192.0.2.143", "addon=1")
	f.Apply(fsm.LiftBlock{ID: "b1"})

	out, _ := exec.CommandContext(t.Context(), "php", filepath.Join(folder, "check.php")).CombinedOutput()
	for _, want := range []string{"pve-142 (shop.example.org), of account 7", "WRONG: VM pve-144 belongs", "would block pve-142\n"} {
		if !strings.Contains(string(out), want) || blocked(f) != "" {
			t.Errorf("the check does not say %q, or has blocked %q:\n%s", want, blocked(f), out)
		}
	}
	run("pve-142", "pve-144 belongs to", "cron")

	for _, c := range [][3]string{
		{"[1]", "[1, 2]", `customers can write the field "vmid" of product 2`},
		{"[1, 2]", "[1, 3]", "until product 3 has one custom field"},
		{"[1, 3]", "[]", `until config.php has "products"`},
	} {
		configure(t, folder, "'products' => "+c[0], "'products' => "+c[1])
		run("pve-142", c[2], "cron")
		run("pve-142", c[2], "unsuspend", "192.0.2.143")
	}
}

func TestFOSSBilling(t *testing.T) {
	f, url := newFleet(t)
	dir := t.TempDir()
	if err := whmcstest.Install(dir, billing.Bundles()["fossbilling"], []string{url}, token, ""); err != nil {
		t.Fatal(err)
	}
	order := func(product int, status, vm string) []any { return []any{product, status, "mail", vm} } // each customer types "mail"
	for _, c := range []struct {
		event        string
		orders       [][]any
		blocked, log string
	}{
		{"OrderSuspend", [][]any{order(2, "suspended", "web")}, "", ""},
		{"OrderSuspend", [][]any{order(1, "suspended", "")}, "", "Palisade: service 1: it has no VM"},
		{"check", [][]any{order(1, "suspended", "web")}, "", "would block vm-1"},
		{"OrderSuspend", [][]any{order(1, "suspended", "web")}, "vm-1", ""},
		{"OrderSuspend", [][]any{order(1, "suspended", "nowhere")}, "vm-1", "Palisade: service 1: no VM has the name"},
		{"OrderRenew", [][]any{order(1, "active", "web")}, "", ""},
		{"CronRun", [][]any{order(1, "active", "web"), order(1, "suspended", "shop"), order(2, "suspended", "web")}, "vm-3", ""},
		{"CronRun", [][]any{order(1, "suspended", "shop"), order(1, "suspended", "nowhere")}, "vm-3", "no VM has the name"},
		{"OrderUnsuspend", [][]any{order(1, "active", "shop")}, "", ""},
		{"OrderCancel", [][]any{order(1, "canceled", "nowhere")}, "", ""},
	} {
		orders, _ := json.Marshal(c.orders)
		log := php(t, "testdata/fossbilling.php", dir, c.event, string(orders))
		if blocked(f) != c.blocked || !strings.Contains(log, c.log) || c.log == "" && log != "" {
			t.Errorf("%s: blocked are %q, the log says %q", c.event, blocked(f), log)
		}
	}
}
