package billing_test

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/objects/shared"
)

func TestWHMCSBillsOverageFromTheFleetsUsage(t *testing.T) {
	t.Parallel()
	if soon := time.Now().UTC().Add(time.Minute); soon.Month() != time.Now().UTC().Month() {
		time.Sleep(time.Minute) // the purchase and the usage must be in one month
	}
	const mb = 1 << 20
	f, url := newSeller(t)
	f.Apply(fsm.DeclareVM{ID: "vm-1", Owner: "42"})
	f.Apply(fsm.DeclareVM{ID: "vm-2", Owner: "42"})
	f.Apply(feature.PutObject(shared.SuccessionName, "vm-0", shared.Succession{VM: "vm-2", State: shared.Followed}, 0))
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
