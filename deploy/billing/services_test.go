package billing_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/palisade/palisade/deploy/billing"
	"github.com/palisade/palisade/deploy/billing/whmcstest"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/shop"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

// observe reports that a hypervisor has created or deleted a VM.
func observe(f *apitest.Fleet, id string, phase fsm.Phase) {
	op := fsm.ObserveVM{ID: id, Kind: "kvm", Node: "n1", Phase: phase, Epoch: 1}
	if old, known := f.View().VM(id); known && phase == fsm.PhaseRunning {
		op.Reuse = &fsm.Reuse{Revision: old.Revision}
	}
	f.Apply(op)
}

// TestSlowRandomOrders in package test does the same with real packets.
func TestRandomOrders(t *testing.T) {
	t.Parallel()
	testenv.NeedPrograms(t, "php")
	for seed := range uint64(4) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			f, server := newSeller(t)
			shop.Run(t, shop.Options{
				Servers: []string{server}, Token: token, VMs: []string{"pve-100", "pve-101", "pve-102"},
				Seed: seed, Rounds: 8, SetOwners: seed&1 != 0, KeepDebtors: seed&2 != 0,
				Create: func(id string, _ int) { observe(f, id, fsm.PhaseRunning) },
				Delete: func(id string) { observe(f, id, fsm.PhaseRemoved) },
				Check: func(want map[string]bool) {
					for id, online := range want {
						if slices.Contains(strings.Fields(blocked(f)), id) == online {
							t.Fatalf("online should be %v, but blocked are %q", want, blocked(f))
						}
					}
				},
			})
		})
	}
}

// intercept returns the URL of a proxy for a fleet. A request is forwarded unless answer returns true.
func intercept(t *testing.T, server string, answer func(http.ResponseWriter, *http.Request) bool) string {
	t.Helper()
	target, _ := url.Parse(server)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !answer(w, r) {
			httputil.NewSingleHostReverseProxy(target).ServeHTTP(w, r)
		}
	}))
	t.Cleanup(proxy.Close)
	return proxy.URL
}

func wantBlocked(t *testing.T, f *apitest.Fleet, want string) {
	t.Helper()
	if got := blocked(f); got != want {
		t.Fatalf("blocked are %q, want %q", got, want)
	}
}

func TestAPaymentDuringACronRunStays(t *testing.T) {
	t.Parallel()
	f, server := newSeller(t)
	var pay atomic.Pointer[func()]
	_, run := installWHMCS(t, intercept(t, server, func(http.ResponseWriter, *http.Request) bool {
		if do := pay.Swap(nil); do != nil {
			(*do)()
		}
		return false
	}))
	run("create web ip=vm-1")
	run("suspend web")
	wantBlocked(t, f, "vm-1")
	pay.Store(new(func() { run("unsuspend web") }))
	run("cron")
	wantBlocked(t, f, "")
}

func TestAnOldOrderDoesNotGetTheNextCustomersVM(t *testing.T) {
	t.Parallel()
	f, server := newSeller(t)
	folder, run := installWHMCS(t, server)
	configure(t, folder, ownersOn, ownersOff)
	run("create old ip=vm-1 client=1")
	run("suspend old")
	run("cron")
	observe(f, "vm-1", fsm.PhaseRemoved)
	observe(f, "vm-1", fsm.PhaseRunning)
	configure(t, folder, ownersOff, ownersOn)
	wantText(t, run("cron"), "palisade billing rebind 1")
	wantDeclared(t, f, "vm-1", "[]")
	if out, err := exec.CommandContext(t.Context(), "php", filepath.Join(folder, "check.php")).CombinedOutput(); err == nil {
		t.Errorf("check.php passes: %s", out)
	}
	run("create new ip=vm-1 client=2 product=3")
	wantBlocked(t, f, "")
	if log := run("cron"); log != "" {
		t.Errorf("the log says %q", log)
	}
	wantBlocked(t, f, "")
	f.Apply(fsm.ReplaceVM{ID: "vm-1"}) // the leader's answer to two clients on one id
	run("cron")
	wantDeclared(t, f, "vm-1", "2[]")
	wantQuotas(t, f, "for a product without a quota", "")
}

func TestADebtorWhoMovesToAnotherProductIsNotBlockedForEver(t *testing.T) {
	t.Parallel()
	f, server := newSeller(t)
	_, run := installWHMCS(t, server)
	for _, action := range []string{"create web ip=vm-1", "suspend web", "changePackage web product=2", "unsuspend web", "cron"} {
		run(action)
	}
	wantBlocked(t, f, "")
}

func TestAServiceWhoseAddressHasMovedDoesNotOwnTheOtherVM(t *testing.T) {
	t.Parallel()
	f, server := newSeller(t)
	f.RunVM("vm-1", "web", "n1", "198.51.100.1")
	folder, run := installWHMCS(t, server)
	configure(t, folder, "'by' => 'id'", "'by' => 'address'")
	run("create web ip=198.51.100.1")
	f.RunVM("vm-1", "web", "n1", "198.51.100.9")
	f.RunVM("vm-2", "mail", "n1", "198.51.100.1")
	run("cron")
	wantDeclared(t, f, "vm-2", "[]")
	wantQuotas(t, f, "after the address has moved", "")
}

func TestAFailedRenewalCountsAsPaidAndAnEmptyDatabaseChangesNothing(t *testing.T) {
	t.Parallel()
	f, server := newSeller(t)
	dir := t.TempDir()
	if err := whmcstest.Install(dir, billing.Bundles()["fossbilling"], []string{server}, token, ""); err != nil {
		t.Fatal(err)
	}
	configure(t, filepath.Join(dir, "modules/Palisade"), noQuotas, quotaOfProduct1, "'allow_lifting' => 5", "'allow_lifting' => 1",
		"'keep_debtors_blocked' => true,", "")
	cron := func(orders string) string { return php(t, "testdata/fossbilling.php", dir, "CronRun", orders) }
	cron(`[[1, "suspended", "", "web"], [1, "suspended", "", "mail"]]`)
	wantText(t, cron(`[]`), "2 services have vanished")
	wantBlocked(t, f, "vm-1 vm-2")
	cron(`[[1, "failed_renew", "", "web"], [1, "suspended", "", "mail"]]`)
	wantBlocked(t, f, "vm-2")
	wantQuotas(t, f, "after a failed renewal", "vm-1 vm-2")
}

func TestTheEventsOfOneRequestShareATimeout(t *testing.T) {
	t.Parallel()
	_, server := newSeller(t)
	var hangs atomic.Bool
	folder, run := installWHMCS(t, intercept(t, server, func(_ http.ResponseWriter, r *http.Request) bool {
		if hangs.Load() {
			_, _ = io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		}
		return hangs.Load()
	}))
	run("create web ip=vm-1")
	hangs.Store(true)
	configure(t, folder, "'event_timeout' => 15", "'event_timeout' => 0.3")
	log := php(t, "-r", fmt.Sprintf(`require %q;
		foreach (['Unsuspend', 'Unsuspend', 'ChangePackage'] as $event) {
			run_hooks("AfterModule$event", ['params' => ['serviceid' => 1]]);
		}`, filepath.Join(folder, "../../init.php")))
	if strings.Count(log, "the next cron job repeats it") != 3 || strings.Count(log, "too slow to answer earlier events") != 2 {
		t.Errorf("only the first of three events should wait for the fleet:\n%s", log)
	}
}

func TestNoArchiveOverwritesTheConfig(t *testing.T) {
	for name, bundle := range billing.Bundles() {
		for path := range bundle {
			if filepath.Base(path) == "config.php" {
				t.Errorf("%s has %s", name, path)
			}
		}
	}
}
