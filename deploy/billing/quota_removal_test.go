package billing_test

import (
	"bytes"
	"encoding/json"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/billing"
	"github.com/palisade/palisade/deploy/billing/whmcstest"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

const noQuotas, quotaOfProduct1 = "'quotas' => []", "'quotas' => [1 => ['bytes' => 1000, 'counts' => 'out']]"

// installWHMCS returns the folder of config.php, and a function that runs an action such as "create web ip=vm-1". Product 1 has a quota and
// product 3 has none. The id of a service's VM is in the option ip.
func installWHMCS(t *testing.T, url string) (folder string, run func(action string) string) {
	t.Helper()
	testenv.NeedPrograms(t, "php")
	dir := t.TempDir()
	w, err := whmcstest.New(dir, []string{url}, token, "")
	if err != nil {
		t.Fatal(err)
	}
	folder = filepath.Join(dir, "includes/palisade")
	configure(t, folder, noQuotas, quotaOfProduct1, "=> [1],", "=> [1, 3],", "=> 'vmid'", "=> 'dedicatedip'", "=> 'name'", "=> 'id'")
	return folder, func(action string) string {
		t.Helper()
		words := strings.Fields(action)
		log, err := w.Run(t.Context(), words[0], words[1:]...)
		if err != nil {
			t.Fatal(err)
		}
		return log
	}
}

func wantQuotas(t *testing.T, f *apitest.Fleet, when, want string) {
	t.Helper()
	var got []string
	for _, vm := range []string{"vm-1", "vm-2"} {
		if _, set := f.View().Object(fsm.ObjectQuota, "vm:"+vm); set {
			got = append(got, vm)
		}
	}
	if strings.Join(got, " ") != want {
		t.Fatalf("%s, %q have quotas, want %q", when, got, want)
	}
}

// putAsStaff sets a quota with another token than that of the modules.
func putAsStaff(t *testing.T, url string) {
	t.Helper()
	r, _ := http.NewRequestWithContext(t.Context(), http.MethodPut, url, bytes.NewBufferString(`{"bytes":77}`))
	r.Header = http.Header{"Authorization": {"Bearer " + apitest.Tokens()["staff"]}, "Content-Type": {"application/json"}}
	res, err := http.DefaultClient.Do(r)
	if err != nil || res.StatusCode != http.StatusOK {
		t.Fatal(res, err)
	}
	res.Body.Close()
}

func TestAnUpgradeToAnUnlimitedProductRemovesTheQuota(t *testing.T) {
	t.Parallel()
	f, url := newSeller(t)
	folder, run := installWHMCS(t, url)
	run("create web ip=vm-1")
	run("create mail ip=vm-2")
	call(t, []string{url}, "setQuota", "web", map[string]any{"bytes": 1000, "counts": "out"}) // as an earlier module did
	run("cron")
	wantQuotas(t, f, "after the cron job", "vm-1 vm-2")
	run("changePackage web product=3")
	wantQuotas(t, f, "after the upgrade", "vm-2")

	putAsStaff(t, url+"/v1/quotas/vm:vm-1?tag=module-service-1")
	putAsStaff(t, url+"/v1/quotas/vm:vm-2")
	run("changePackage mail product=3")
	run("cron")
	wantQuotas(t, f, "after others have set them", "vm-1 vm-2")
	wantText(t, php(t, filepath.Join(folder, "check.php")), "palisade quota rm vm-2")
}

func TestTheCronJobRemovesQuotasThatNoServiceWants(t *testing.T) {
	t.Parallel()
	f, url := newSeller(t)
	dir := t.TempDir()
	if err := whmcstest.Install(dir, billing.Bundles()["fossbilling"], []string{url}, token, ""); err != nil {
		t.Fatal(err)
	}
	folder := filepath.Join(dir, "modules/Palisade")
	configure(t, folder, noQuotas, quotaOfProduct1, "'allow_lifting' => 5", "'allow_lifting' => 0")
	cron := func(vms ...string) string {
		orders := [][]any{}
		for _, vm := range vms {
			orders = append(orders, []any{1, "active", "", vm})
		}
		text, _ := json.Marshal(orders)
		return php(t, "testdata/fossbilling.php", dir, "CronRun", string(text))
	}
	cron("web", "mail")
	wantText(t, cron(), "2 of 2 quotas have no service")
	configure(t, folder, quotaOfProduct1, noQuotas)
	wantText(t, cron("web", "mail"), "2 of 2 quotas have no service")
	configure(t, folder, noQuotas, quotaOfProduct1)
	cron("renamed", "")
	wantQuotas(t, f, "after an empty database or config, and fields that name no VM", "vm-1 vm-2")
	cron("web")
	wantQuotas(t, f, "after a service has ended", "vm-1")
	configure(t, folder, "'allow_lifting' => 0", "'allow_lifting' => 1")
	cron("mail")
	wantQuotas(t, f, "after a service got another VM", "vm-2")
	configure(t, folder, quotaOfProduct1, noQuotas)
	cron("mail")
	wantQuotas(t, f, "without quotas in config.php", "")
}
