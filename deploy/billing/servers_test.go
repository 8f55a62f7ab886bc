package billing_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/billing"
	"github.com/palisade/palisade/deploy/billing/whmcstest"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

func TestWHMCSTakesAPrefixForEachServer(t *testing.T) {
	testenv.NeedPrograms(t, "php")
	f, url := newFleet(t)
	f.RunVM("pve-100", "alice", "n1", "192.0.2.21")
	f.RunVM("pve-b-100", "bob", "n1", "192.0.2.22")
	dir := t.TempDir()
	w, err := whmcstest.New(dir, []string{url}, token, "")
	if err != nil {
		t.Fatal(err)
	}
	run := func(says, action string, service ...string) {
		t.Helper()
		if log, err := w.Run(t.Context(), action, service...); err != nil || !strings.Contains(log, says) {
			t.Errorf("%s %v: %v %s", action, service, err, log)
		}
	}
	folder := filepath.Join(dir, "includes/palisade")
	configure(t, folder, "'by' => 'name'", "'by' => 'id'", "'vm_prefix' => ''", "'vm_prefix' => [1 => 'pve-', 2 => 'pve-b-']")
	run("", "create", "alice", "vmid=100", "server=1")
	run("", "create", "bob", "vmid=100", "server=2")
	run("", "suspend", "bob")
	run("", "cron")
	configure(t, folder, ", 2 => 'pve-b-'", "")
	run(`service 2: "vm_prefix" in config.php does not have its server "2"`, "cron")
	if blocked(f) != "pve-b-100" {
		t.Errorf("blocked are %q", blocked(f))
	}
}

func TestFOSSBillingTakesAPrefixForEachServer(t *testing.T) {
	f, url := newFleet(t)
	f.RunVM("pve-100", "alice", "n1", "192.0.2.21")
	f.RunVM("pve-b-100", "bob", "n1", "192.0.2.22")
	dir := t.TempDir()
	if err := whmcstest.Install(dir, billing.Bundles()["fossbilling"], []string{url}, token, ""); err != nil {
		t.Fatal(err)
	}
	configure(t, filepath.Join(dir, "modules/Palisade"),
		"'by' => 'name'", "'by' => 'id'", "'vm_prefix' => ''", "'vm_prefix' => ['kvm1' => 'pve-', 'kvm2' => 'pve-b-']")
	if log := php(t, "testdata/fossbilling.php", dir, "OrderSuspend", `[[1,"suspended","bob","100"]]`); blocked(f) != "pve-b-100" {
		t.Errorf("blocked are %q, the log says %q", blocked(f), log)
	}
}
