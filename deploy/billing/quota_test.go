package billing_test

import (
	"crypto/sha256"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/deploy/billing/whmcstest"
	"github.com/palisade/palisade/feature/allvms"
	"github.com/palisade/palisade/feature/quota"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

// newSeller returns a fleet with the VMs web and mail, whose API has quotas and exceptions.
func newSeller(t *testing.T) (*apitest.Fleet, string) {
	t.Helper()
	f := apitest.New(t)
	f.RunVM("vm-1", "web", "n1")
	f.RunVM("vm-2", "mail", "n1")
	f.Apply(fsm.CreateToken{Name: "billing", Scope: fsm.ScopeBilling, Hash: sha256.Sum256([]byte(token))})
	s, err := httpapi.New(api.Options{Backend: f, Routes: append(quota.New().New(feature.Node{Now: time.Now}).Routes,
		allvms.New().New(feature.Node{}).Routes...)})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(s.Handler())
	t.Cleanup(server.Close)
	return f, server.URL
}

func TestBillingSellsTrafficAndExceptions(t *testing.T) {
	f, url := newSeller(t)
	for range 2 {
		f.Apply(fsm.AddBlock{Target: fsm.Target{AllVMs: true},
			Terms: fsm.Terms{Kind: fsm.Ports, Ports: []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}}}})
	}
	f.Apply(fsm.PutObject{Kind: "exceptions_for_sale", ID: "b2", Data: `{"allowed":true}`})
	f.Apply(fsmtest.PutObject(fsm.ObjectException, "b2-staff", fsm.Exception{ID: "b2-staff", Block: "b2", VM: "vm-2", Actor: "user:ann"}, 0))
	type values = map[string]any
	for _, c := range []struct {
		method    string
		arguments []any
		says      string
	}{
		{"quota", []any{"web"}, `"problem":"not_found"`},
		{"setQuota", []any{"web", values{"bytes": 1000, "zone": "Mars"}}, `is not a valid time zone`},
		{"setQuota", []any{"web", values{"bytes": 1000, "then": "limit"}}, `needs a rate`},
		{"setQuota", []any{"web", values{"bytes": 1000, "day": 15}, values{"by": "name"}}, `"allowed":1000`},
		{"addTraffic", []any{"web", 500, "order 7"}, `"allowed":1500`},
		{"addTraffic", []any{"web", 500, "order 7"}, `"allowed":1500`},
		{"addTraffic", []any{"web", 600, "order 7"}, `"problem":"conflict"`},
		{"resetQuota", []any{"web"}, `"allowed":1000`},
		{"periods", []any{"web"}, `"allowed":1500`},
		{"setQuota", []any{"Müller & Söhne/2", values{"bytes": 7}, values{"account": true}}, `"allowed":7`},
		{"invoice", nil, `"allowance":7`},
		{"invoice", []any{values{"account": "nobody"}}, `[]`},
		{"usage", []any{"2026-11"}, `"month":"2026-11"`},
		{"statements", []any{values{"after": 3, "month": "2026-11"}}, `[]`},
		{"statement", []any{4}, `there is no statement 4`},
		{"removeQuota", []any{"web", values{"revision": 99999}}, `"status":412`},
		{"removeQuota", []any{"web"}, `"vm":"vm-1"`},
		{"quotas", nil, `{"account:M\u00fcller & S\u00f6hne\/2":`},
		{"addException", []any{"b1", "web"}, `"problem":"forbidden"`},
		{"addException", []any{"b2", "web", values{"duration": "1y"}}, `"ends_at"`},
		{"endException", []any{"b2-staff"}, `"problem":"not_found"`},
	} {
		if got := call(t, []string{url}, c.method, c.arguments...); !strings.Contains(got, c.says) {
			t.Errorf("%s %v: %s", c.method, c.arguments, got)
		}
	}
}

func TestTheCronJobSetsTheQuotaOfTheProduct(t *testing.T) {
	testenv.NeedPrograms(t, "php")
	f, url := newSeller(t)
	dir := t.TempDir()
	w, err := whmcstest.New(dir, []string{url}, token, "")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "includes/palisade/config.php")
	config, _ := os.ReadFile(path)
	quotas := strings.Replace(string(config), "'quotas' => []", "'quotas' => [1 => ['bytes' => 2 * 10 ** 12, 'counts' => 'out']]", 1)
	if err := os.WriteFile(path, []byte(quotas), 0o600); err != nil {
		t.Fatal(err)
	}
	var log string
	for _, step := range [][]string{{"create", "nowhere"}, {"create", "web"}, {"cron"}} {
		if log, err = w.Run(t.Context(), step[0], step[1:]...); err != nil {
			t.Fatal(err)
		}
	}
	o, set := f.View().Object(fsm.ObjectQuota, "vm:vm-1")
	if !set || !strings.Contains(o.Data, `"bytes":2000000000000,"counts":"out"`) || !strings.Contains(log, "service 1 does not have the quota") {
		t.Errorf("the quota is %+v; the log: %s", o, log)
	}
}
