package apps

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/imagetest"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
)

// send calls the customers' listener.
func (b *bed) send(token, method, path string, body any) (status int, answer string) {
	r, ok := body.(io.Reader)
	if !ok && body != nil {
		text, _ := json.Marshal(body)
		r = bytes.NewReader(text)
	}
	q, _ := http.NewRequestWithContext(b.t.Context(), method, b.customers+path, r)
	q.Header.Set("Authorization", "Bearer "+token)
	q.Header.Set("Content-Type", "application/json")
	res, err := http.DefaultClient.Do(q)
	if err != nil {
		return 0, err.Error()
	}
	defer res.Body.Close()
	text, _ := io.ReadAll(res.Body)
	return res.StatusCode, string(text)
}

// as is send that fails unless the answer has this status.
func (b *bed) as(token, method, path string, body any, want int) string {
	b.t.Helper()
	status, answer := b.send(token, method, path, body)
	if status != want {
		b.t.Fatalf("%s: %s %s: %d, want %d: %s", token, method, path, status, want, answer)
	}
	return answer
}

// admit gives an account a quota, and returns the digest of an image that it has uploaded.
func (b *bed) admit(account string, q state.AppQuota) string {
	b.t.Helper()
	call[any](b, "PUT", "/v1/accounts/"+account+"/app-quota", q, 204)
	var stored apitypes.StoredImage
	if err := json.Unmarshal([]byte(b.as(account, "POST", "/v1/app-images", imagetest.Archive(b.t, account), 200)), &stored); err != nil {
		b.t.Fatal(err)
	}
	return stored.Digest
}

func TestACustomerReachesNothingOfAnother(t *testing.T) {
	b := newBed(t)
	b.start(b.catalogs.Run)
	front, back := b.join(apitypes.Invitation{Role: "front", Address: netip.MustParseAddr("203.0.113.5")}),
		b.join(apitypes.Invitation{Role: "back"})
	anns := b.runShop()
	b.plan1(front, back)
	b.Apply(state.WebSettings.Put(state.WebID, state.Web{Domain: "apps.example.net"}, nil))
	b.Apply(state.Domains.Put("www.example.org", state.Domain{App: "shop", Account: "ann", Proven: time.Now()}, nil))
	b.Apply(state.Ledgers.Put(b.month()+"."+back.id,
		state.Ledger{Name: "m", Entries: []state.Entry{{App: "shop", Account: "ann"}}}, nil))
	bobs := b.admit("bob", state.AppQuota{Apps: 2, CPU: 9, Memory: 9 << 30, Disk: 9 << 30})
	b.as("bob", "PUT", "/v1/apps/blog", apitypes.AppRequest{Image: bobs}, 200)
	b.Apply(state.Execs.Put("x1", state.Exec{AppExec: state.AppExec{ID: "x1", App: "shop"}, Account: "ann"}, nil))
	before := b.View().Index()
	for _, q := range []struct {
		method, path string
		body         any
	}{
		{"GET", "", nil}, {"GET", "/logs", nil}, {"PUT", "", apitypes.AppRequest{Backs: 2}}, {"DELETE", "", nil},
		{"POST", "/rollback", apitypes.AppRollback{}},
		{"PUT", "/domains/a.example.org", nil}, {"DELETE", "/domains/www.example.org", nil},
		{"POST", "/transfer", apitypes.AppTransfer{Account: "bob"}},
		{"POST", "/tasks", apitypes.TaskRequest{Command: []string{"env"}}}, {"DELETE", "/tasks", nil},
		{"POST", "/volume/save", nil}, {"POST", "/volume/load", nil}, {"GET", "/volume/saved/j1", nil},
		{"POST", "/volume/copy", nil}, {"POST", "/volume/restore", apitypes.VolumeRestore{}}, {"DELETE", "/volume/jobs/j1", nil},
		{"POST", "/execs", apitypes.ExecRequest{Command: []string{"env"}}}, {"POST", "/execs-with-input", nil},
		{"GET", "/execs/x1", nil}, {"DELETE", "/execs/x1", nil}, {"GET", "/execs/x1/output", nil},
	} {
		foreign, missing := b.as("bob", q.method, "/v1/apps/shop"+q.path, q.body, 404), b.as("bob", q.method, "/v1/apps/none"+q.path, q.body, 404)
		if strings.ReplaceAll(foreign, "shop", "none") != missing {
			t.Errorf("%s %s tells ann's app from one that does not exist: %s %s", q.method, q.path, foreign, missing)
		}
	}
	told := b.as("bob", "PUT", "/v1/apps/shop", apitypes.AppRequest{Image: bobs}, 409) +
		b.as("bob", "PUT", "/v1/apps/blog", apitypes.AppRequest{Image: anns}, 422) +
		b.as("bob", "PUT", "/v1/apps/blog", apitypes.AppRequest{Listen: 9000}, 403) +
		b.as("bob", "PUT", "/v1/apps/blog", apitypes.AppRequest{Account: new("")}, 403)
	b.as("bob", "POST", "/v1/app-images?base="+anns, imagetest.Archive(t, "bob"), 404)
	told += b.as("bob", "POST", "/v1/apps/shop/check", apitypes.AppRequest{UnsetVariables: []string{"X"}}, 409)
	if !strings.Contains(told, "--name bob-shop") {
		t.Errorf("the refusal suggests no name: %s", told)
	}
	told = strings.NewReplacer("name shop", "", "name bob-shop", "").Replace(told) +
		b.as("bob", "PUT", "/v1/apps/blog/domains/www.example.org", nil, 409) +
		b.as("bob", "GET", "/v1/apps", nil, 200) + b.as("bob", "GET", "/v1/app-usage", nil, 200) +
		b.as("bob", "GET", "/v1/app-usage?account=ann", nil, 403) + b.as("bob", "GET", "/v1/app-quota?account=ann", nil, 403)
	if strings.Contains(told, "shop") || strings.Contains(told, "ann") || b.View().Index() != before {
		t.Errorf("bob has changed something, or was told %s", told)
	}
	own := b.as("ann", "GET", "/v1/apps/shop", nil, 200) + b.as("ann", "GET", "/v1/app-usage", nil, 200)
	if strings.Contains(own, back.id) || strings.Contains(own, front.id) || strings.Contains(own, "host_name") {
		t.Errorf("ann sees hosts: %s", own)
	}
	b.as("bob", "GET", "/v1/hosts", nil, 404)
	b.as("bob", "PUT", "/v1/accounts/bob/app-quota", state.AppQuota{Apps: 99}, 404)
	b.as(apitest.Tokens()["root"], "GET", "/v1/apps", nil, 401)
	call[any](b, "GET", "/v1/apps", nil, 401, "Authorization", "Bearer bob")
	b.as("bob", "DELETE", "/v1/apps/blog", nil, 204)
}

func TestACustomerStaysWithinHisQuota(t *testing.T) {
	b := newBed(t)
	b.as("ann", "POST", "/v1/app-images", imagetest.Archive(t, "ann"), 403)
	image := b.admit("ann", state.AppQuota{Apps: 1, CPU: 1, Memory: 1 << 30, Disk: 3 << 30})
	const path = "/v1/apps/shop"
	b.as("ann", "PUT", path, apitypes.AppRequest{Image: image}, 200)
	b.as("ann", "PUT", "/v1/apps/second", apitypes.AppRequest{Image: image}, 409)
	for what, r := range map[string]apitypes.AppRequest{"cores": {Backs: 3}, "memory": {Memory: 2 << 30}, "disk": {Disk: 3 << 30}} {
		if answer := b.as("ann", "PUT", path, r, 409); !strings.Contains(answer, what) {
			t.Errorf("too much %s: %s", what, answer)
		}
	}
	call[any](b, "PUT", path, apitypes.AppRequest{Backs: 4}, 200)
	b.as("ann", "PUT", path, apitypes.AppRequest{Backs: 3}, 200) // still beyond the quota, but less so
	answer := ""
	for range 100 {
		_, answer = b.send("ann", "PUT", path, apitypes.AppRequest{Backs: 1})
	}
	if !strings.Contains(answer, "too many changes") {
		t.Errorf("the last of 100 changes: %s", answer)
	}
	b.admit("bob", state.AppQuota{Disk: 1})
	b.as("bob", "POST", "/v1/app-images", imagetest.Archive(t, "more"), 409)
}

func TestCopiesThatStillRunCountAgainstTheQuota(t *testing.T) {
	b := newBed(t)
	image := b.admit("ann", state.AppQuota{Apps: 2, CPU: 2, Memory: 9 << 30, Disk: 9 << 30})
	b.as("ann", "PUT", "/v1/apps/shop", apitypes.AppRequest{Image: image, Backs: 2, CPU: 1}, 200)
	for _, id := range []string{"p1", "p2"} {
		b.Apply(state.Placements.Put(id, state.Placement{App: "shop", Version: b.shop().Version, Limits: b.shop().Limits}, nil))
	}
	b.as("ann", "PUT", "/v1/apps/shop", apitypes.AppRequest{Backs: 1, CPU: 0.1, Before: []string{"false"}}, 200)
	b.as("ann", "PUT", "/v1/apps/blog", apitypes.AppRequest{Image: image}, 409)
}

func TestOfTwoChangesAtATimeOnlyOneTakesWhatIsLeft(t *testing.T) {
	b := newBed(t)
	quota := state.AppQuota{Apps: 9, CPU: 2.1, Memory: 9 << 30, Disk: 9 << 30}
	b.admit("bob", quota)
	image := b.admit("ann", quota)
	b.as("ann", "PUT", "/v1/apps/shop", apitypes.AppRequest{Image: image}, 200)
	b.as("ann", "PUT", "/v1/apps/blog", apitypes.AppRequest{Image: image}, 200)
	apps := state.ReadAll(b.View()).Apps
	apps["shop"].Backs, apps["blog"].Backs = 3, 3
	newApp := func(account string) *state.App {
		limits := hostapi.Limits{CPU: 0.01, Memory: 6 << 20, Disk: 1 << 20}
		return &state.App{ID: "new", Account: account, Fronts: 1, Backs: 1, Port: 80, Limits: limits}
	}
	for what, both := range map[string][]*state.App{
		"cores": {apps["shop"], apps["blog"]}, "name": {newApp("ann"), newApp("bob")},
	} {
		before := b.View()
		for i, a := range both {
			ops, err := b.withinQuota(before, a)
			if err != nil {
				t.Fatal(err)
			}
			refused := slices.ContainsFunc(b.Apply(fsm.Batch{Ops: ops, Atomic: true}).Items, func(r fsm.Result) bool { return r.Err != nil })
			if refused != (i == 1) {
				t.Errorf("request %d for the same %s: refused is %v", i+1, what, refused)
			}
		}
	}
}
