package billing_test

import (
	"fmt"
	"net/http/httptest"
	"net/netip"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/billing"
	"github.com/palisade/palisade/deploy/billing/whmcstest"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

const ownersOff, ownersOn = "'set_owners' => false", "'set_owners' => true"

func wantDeclared(t *testing.T, f *apitest.Fleet, id, want string) {
	t.Helper()
	vm, _ := f.View().VM(id)
	if got := fmt.Sprint(vm.Owner, vm.Declared); got != want {
		t.Errorf("owner and addresses of %s are %s, want %s", id, got, want)
	}
}

func wantText(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Errorf("%q is missing in:\n%s", want, got)
	}
}

func TestCronSetsOwners(t *testing.T) {
	testenv.NeedPrograms(t, "php")
	f, url := newFleet(t)
	addLookalikes(f)
	var firstPage fsm.Batch
	for i := range 1000 {
		firstPage.Ops = append(firstPage.Ops, fsm.DeclareVM{ID: fmt.Sprint("a", i)})
	}
	f.Apply(firstPage)
	f.Apply(fsm.AddBlock{Target: fsm.Target{Account: "66"}, Reason: "abuse"})
	dir := t.TempDir()
	w, err := whmcstest.New(dir, []string{url}, token, "")
	if err != nil {
		t.Fatal(err)
	}
	run := func(action string, service ...string) string {
		t.Helper()
		log, err := w.Run(t.Context(), action, service...)
		if err != nil {
			t.Fatal(err)
		}
		return log
	}
	cases := []struct{ vm, options, want string }{
		{"new", "ip=203.0.113.1&ips=203.0.113.1%0D%0A2001:db8:1::/64", "42[]"},
		{"twice", "client=1", "[]"},
		{"twice", "client=2", "[]"},
		{"pve-142", "ip=203.0.113.2", "7[]"},
		{"abuser", "client=66&ip=203.0.113.4", "66[]"}, // a blocked account gets its new VM
		{"vm-2", "vmid=mail", "[]"},                    // its name, not its id
	}
	for _, c := range cases {
		if _, known := f.View().VM(c.vm); !known {
			f.RunVM(c.vm, c.vm, "n1")
		}
		run("create", c.vm, c.options)
	}
	grace := time.Now().Add(time.Hour)
	f.Apply(fsm.DeclareVM{ID: "new", DoNotBlockUntil: grace})
	folder := filepath.Join(dir, "includes/palisade")
	configure(t, folder, "'by' => 'name'", "'by' => 'id'", "'address_fields' => []", "'address_fields' => ['dedicatedip', 'assignedips']",
		ownersOn, "'unused' => false") // a config.php of an earlier release does not have the key
	run("cron")
	out, _ := exec.CommandContext(t.Context(), "php", filepath.Join(folder, "check.php"), "--owners").CombinedOutput()
	wantText(t, string(out), "would set the owner of new to 42")
	wantDeclared(t, f, "new", "[]")

	configure(t, folder, "'unused' => false", ownersOn)
	run("cron")
	for _, c := range cases {
		wantDeclared(t, f, c.vm, c.want)
	}
	if vm, _ := f.View().VM("new"); !vm.DoNotBlockUntil.Equal(grace) {
		t.Errorf("do_not_block_until is %v, want %v", vm.DoNotBlockUntil, grace)
	}

	configure(t, folder, "'products' => [1]", "'products' => [1, 2]", "'field' => 'vmid'", "'field' => 'dedicatedip'",
		"'assignedips'", "'vmid'")
	wantText(t, run("cron"), `one field "vmid" that only staff can write`)
}

func TestCronDoesNotGuessOrOverwriteOwners(t *testing.T) {
	f, _ := newFleet(t)
	f.RunVM("private", "private", "n1", "10.9.0.5")
	f.Apply(fsm.ObserveVM{ID: "hinted", Name: "hinted", Kind: "kvm", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1,
		NICs: []fsm.NIC{{Network: fsm.NetworkHint, Addresses: []netip.Addr{netip.MustParseAddr("203.0.113.1")}}}})
	api, err := httpapi.New(api.Options{Backend: f})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(api.Handler())
	defer server.Close()
	dir := t.TempDir()
	if err := whmcstest.Install(dir, billing.Bundles()["fossbilling"], []string{server.URL}, token, ""); err != nil {
		t.Fatal(err)
	}
	cron := func() string {
		return php(t, "testdata/fossbilling.php", dir, "CronRun", `[[1, "active", "", "198.51.100.1"], [1, "active", "", "198.51.100.2"],
			[1, "active", "", "10.9.0.5"], [1, "active", "", "203.0.113.1"], [1, "active", "198.51.100.3", "shop"]]`)
	}
	folder := filepath.Join(dir, "modules/Palisade")
	cron()
	wantDeclared(t, f, "vm-3", "[]") // customers can rename their VMs
	configure(t, folder, "'by' => 'name'", "'by' => 'address'")
	f.Apply(fsm.DeclareVM{ID: "vm-2", Owner: "staff"})
	cron()
	for id, want := range map[string]string{"vm-1": "7[]", "vm-2": "staff[]", "vm-3": "[]", "private": "[]", "hinted": "[]"} {
		wantDeclared(t, f, id, want)
	}
}

func TestAnOrderSetsTheOwner(t *testing.T) {
	testenv.NeedPrograms(t, "php")
	f, url := newFleet(t)
	dir := t.TempDir()
	w, err := whmcstest.New(dir, []string{url}, token, "")
	if err != nil {
		t.Fatal(err)
	}
	configure(t, filepath.Join(dir, "includes/palisade"), "'by' => 'name'", "'by' => 'id'")
	if log, err := w.Run(t.Context(), "create", "vm-1"); err != nil || log != "" {
		t.Fatal(log, err)
	}
	wantDeclared(t, f, "vm-1", "42[]")
}
