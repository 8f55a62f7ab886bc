package billing_test

import (
	"context"
	"encoding/json"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/calendar"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestWHMCSBillsOverageFromTheFleetsUsage(t *testing.T) {
	t.Parallel()
	calendar.AvoidMonthEnd() // the purchase and the usage must be in one month
	const mb = 1 << 20
	f, url := newSeller(t)
	f.Apply(fsm.DeclareVM{ID: "vm-1", Owner: "42"})
	f.Apply(fsm.DeclareVM{ID: "vm-2", Owner: "42"})
	f.Apply(fsmtest.PutObject(shared.SuccessionName, "vm-0", shared.Succession{VM: "vm-2", State: shared.Followed}, 0))
	row := func(vm, owner string, in, out int) map[string]any {
		return map[string]any{"vm": vm, "owner": owner, "in": in * mb, "out": out * mb}
	}
	rows := []any{
		row("vm-1", "42", 1, 500), row("vm-1", "seller", 9000, 9000), row("vm-1", "", 9000, 9000),
		row("vm-2", "42", 30, 40), row("vm-0", "42", 3, 4),
	}
	f.Set(func() {
		f.Peers["n1"].Answers = map[string]fsm.Answerer{
			"traffic_of_month": func(context.Context, []byte) ([]byte, error) { return json.Marshal(map[string]any{"rows": rows}) },
		}
	})
	folder, run := installWHMCS(t, url)
	wantUsage := func(when, service, want string) {
		t.Helper()
		if got := run("usage " + service); got != want {
			t.Errorf("%s, %s has used %s MB, want %s", when, service, got, want)
		}
	}
	run("create web ip=vm-1")
	run("create mail ip=vm-2 product=3")
	wantText(t, run("daily"), "web is billed for 777 MB") // the panel's figure, until the hoster turns ours on

	configure(t, folder, "'usage' => false", "'usage' => 'both'")
	run("cron")
	wantUsage("with a quota that counts out", "web", "500")
	call(t, []string{url}, "addTraffic", "web", 100*mb, "order 7")
	run("create wrong ip=vm-1 product=3 client=43")
	log := run("daily")
	wantText(t, log, "web is billed for 400 MB\nmail is billed for 77 MB\nwrong is billed for 0 MB")
	wantText(t, log, `account "43" was not the owner`)

	run("usage web lastupdate=2020-01-31")
	configure(t, folder, token, "revoked-secret-0123456789")
	wantText(t, run("cron"), "to write the usage failed")
	wantUsage("after a failure in a new month", "web", "0")
	wantUsage("after a failure in the same month", "mail", "77")
}

func TestWHMCSCarriesTheRestOfAMonthForward(t *testing.T) {
	t.Parallel()
	calendar.AvoidMonthEnd() // only the test may begin a new month
	f, url := newSeller(t)
	f.Apply(fsm.DeclareVM{ID: "vm-1", Owner: "42"})
	var thisMonth, lastMonth atomic.Int64 // megabytes
	answer := func(_ context.Context, question []byte) ([]byte, error) {
		var begin time.Time
		if err := json.Unmarshal(question, &begin); err != nil {
			return nil, err
		}
		used := lastMonth.Load()
		if begin.Month() == time.Now().UTC().Month() {
			used = thisMonth.Load()
		}
		return json.Marshal(map[string]any{"rows": []any{map[string]any{"vm": "vm-1", "owner": "42", "out": used << 20, "in": used << 20}}})
	}
	f.Set(func() { f.Peers["n1"].Answers = map[string]fsm.Answerer{"traffic_of_month": answer} })
	folder, run := installWHMCS(t, url)
	configure(t, folder, "'usage' => false", "'usage' => 'both'")
	run("create web ip=vm-1")
	endMonth := func(rest int64) {
		thisMonth.Add(rest)
		run("cron") // it writes a figure that WHMCS never bills
		lastMonth.Store(thisMonth.Swap(100))
		php(t, "-r", `(new PDO("sqlite:$argv[1]"))->exec($argv[2]);`, filepath.Join(folder, "../../whmcs.db"),
			`UPDATE mod_palisade_usage SET billed_month = strftime('%Y-%m', billed_month || '-01', '-1 month')`)
	}
	thisMonth.Store(500)
	lastMonth.Store(9000) // from before the module was installed
	wantText(t, run("daily"), "web is billed for 500 MB")
	endMonth(30)
	for range 2 {
		wantText(t, run("daily"), "web is billed for 130 MB")
	}
	endMonth(7)
	wantText(t, run("daily"), "web is billed for 107 MB")

	configure(t, folder, token, "revoked-secret-0123456789")
	wantText(t, run("daily"), "web is billed for 777 MB") // the panel's figure
	configure(t, folder, "revoked-secret-0123456789", token)
	endMonth(50)
	wantText(t, run("daily"), "web is billed for 100 MB")

	endMonth(5)
	configure(t, folder, "'counts' => 'out'", "'counts' => 'both'")
	wantText(t, run("daily"), "web is billed for 205 MB") // last month's incoming traffic stays free
}
