package billing

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/tenancy"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// bed is a fleet with VMs of some accounts, and a token of the scope billing.
type bed struct {
	t   testing.TB
	f   *apitest.Fleet
	api http.Handler
	now time.Time // by the node's clock

	setOwners bool // for report
}

func newBed(t *testing.T, accounts int, past api.Past) *bed {
	t.Helper()
	f := apitest.New(t)
	f.Form()
	b := &bed{t: t, f: f, now: time.Now()}
	s, err := httpapi.New(api.Options{Backend: f, Routes: routes(), Past: past, Now: func() time.Time { return b.now }})
	if err != nil {
		t.Fatal(err)
	}
	for i := range accounts {
		f.Apply(fsm.DeclareVM{ID: fmt.Sprint("vm", i), Owner: fmt.Sprint("acct-", i)})
	}
	f.Apply(fsm.CreateToken{Name: "shop", Scope: fsm.ScopeBilling, Hash: sha256.Sum256([]byte("shop-token"))})
	b.api = s.Handler()
	return b
}

// call sends a request, and returns the status and the body.
func (b *bed) call(method, path, token, body string) (int, string) {
	b.t.Helper()
	r := httptest.NewRequest(method, path, strings.NewReader(body))
	r.Header.Set("Authorization", "Bearer "+token)
	r.Header.Set("Content-Type", "application/json")
	if strings.HasSuffix(path, "bulk") {
		r.Header.Set("Content-Type", "application/jsonl")
	}
	w := httptest.NewRecorder()
	b.api.ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

func (b *bed) want(status int, says, method, path, token, body string) {
	b.t.Helper()
	if code, text := b.call(method, path, token, body); code != status || !strings.Contains(text, says) {
		b.t.Fatalf("%s %s %s: %d %s, want %d %s", method, path, body, code, text, status, says)
	}
}

// TestAStolenTokenDoesNotCutOffEverybody asks as a billing system would.
func TestAStolenTokenDoesNotCutOffEverybody(t *testing.T) {
	b := newBed(t, 9, nil)
	root := apitest.Tokens()["root"]
	b.want(200, `{"accounts_per_hour":5}`, "GET", path, root, "")
	b.want(403, "", "PUT", path, "shop-token", `{"accounts_per_hour":1000}`)
	b.want(200, "", "PUT", path, root, `{"accounts_per_hour":3}`)
	block := func(target string) string { return `{"target":` + target + `,"reason":"unpaid"}` }
	b.want(201, "", "POST", "/v1/blocks", "shop-token", block(`{"account":"acct-0"}`))
	if text := problem(b.f.View(), &tenancy.Reader{}, time.Now()); text != "" {
		t.Errorf("after one account: %s", text)
	}
	lines := []string{block(`{"account":"acct-1"}`), block(`{"vm":"vm1"}`), block(`{"vm":"vm2"}`), block(`{"vm":"vm3"}`)}
	_, text := b.call("POST", "/v1/blocks/bulk", "shop-token", strings.Join(lines, "\n"))
	if strings.Count(text, `"status":201`) != 3 || strings.Count(text, `"code":"too_many"`) != 1 {
		t.Errorf("in bulk: %s", text)
	}
	b.want(409, "token:shop has blocked 3 accounts", "POST", "/v1/blocks", "shop-token", block(`{"account":"acct-4"}`))
	b.want(201, "", "POST", "/v1/blocks", root, block(`{"account":"acct-4"}`)) // root has another scope, and no limit
	reported := problem(b.f.View(), &tenancy.Reader{}, time.Now())
	if !strings.Contains(reported, "token:shop has blocked 3 accounts") || strings.Contains(reported, "root") {
		t.Errorf("the problem is %q", reported)
	}
	b.now = b.now.Add(time.Hour + time.Minute) // while nothing is written, so that the time of the state stands still
	b.want(201, "", "POST", "/v1/blocks", "shop-token", block(`{"account":"acct-5"}`))
	b.f.Apply(fsm.DeleteToken{Name: "shop"})
	if text := problem(b.f.View(), &tenancy.Reader{}, time.Now()); text != "" {
		t.Errorf("without the token: %s", text)
	}
}

// history is a Past that reads former owners from the state.
type history struct {
	api.Past
	read *tenancy.Reader
}

func (h history) FormerOwners(v *fsm.View, at time.Time) map[string]string {
	return h.read.FormerOwners(v, at)
}

// TestAStolenTokenDoesNotGatherVMs gives VMs of others to one account, before and after it blocks that account.
func TestAStolenTokenDoesNotGatherVMs(t *testing.T) {
	b := newBed(t, 9, history{read: &tenancy.Reader{}})
	var owners []tenancy.Change
	for i := range 9 {
		owners = append(owners, tenancy.Change{VM: fmt.Sprint("vm", i), At: time.Now().Add(-2 * time.Hour), Owner: fmt.Sprint("acct-", i)})
	}
	b.f.Apply(fsmtest.PutObject(tenancy.Object, "1", owners, 0))
	b.want(200, "", "PUT", path, apitest.Tokens()["root"], `{"accounts_per_hour":3}`)
	give := func(status int, vm, account string) {
		t.Helper()
		b.want(status, "", "PUT", "/v1/vms/"+vm, "shop-token", `{"owner":"`+account+`"}`)
	}
	const block = `{"target":{"account":"acct-0"},"reason":"unpaid"}`
	for _, vm := range []string{"vm1", "vm2", "vm3"} {
		give(200, vm, "acct-0")
	}
	b.want(409, "this would cut off 4 more", "POST", "/v1/blocks", "shop-token", block)
	give(200, "vm3", "acct-3")
	b.want(201, "", "POST", "/v1/blocks", "shop-token", block)
	give(409, "vm4", "acct-0")
	give(200, "vm4", "acct-5")
	if text := problem(b.f.View(), &tenancy.Reader{}, time.Now()); !strings.Contains(text, "token:shop has blocked 3 accounts") {
		t.Errorf("the problem is %q", text)
	}
}

// sold is a Past in which acct-0 had vm0 before, and the addresses of all other VMs belonged to a VM of acct-9.
type sold struct{ api.Past }

func (sold) ChangedHands(_ *fsm.View, t fsm.Target) []wire.Tenancy {
	if t.VM == "vm0" {
		return []wire.Tenancy{{VM: "vm0", Owner: "acct-0"}}
	}
	return []wire.Tenancy{{VM: "another with its address", Owner: "acct-9"}}
}

// TestBillingDoesNotChooseThePolicy moves VMs to and from an account that has a policy of its own.
func TestBillingDoesNotChooseThePolicy(t *testing.T) {
	b := newBed(t, 3, sold{})
	b.f.Apply(fsm.PutObject{Kind: "policy", ID: "vip", Data: `{"account":"acct-2","mode":"tell"}`})
	b.f.Apply(fsm.DeclareVM{ID: "new"})
	own := func(status int, vm, account string) {
		t.Helper()
		b.want(status, "", "PUT", "/v1/vms/"+vm, "shop-token", `{"owner":"`+account+`"}`)
	}
	own(200, "vm0", "acct-1") // a sale
	own(403, "vm0", "acct-2")
	own(403, "vm2", "acct-1")
	own(200, "vm0", "")
	own(403, "vm0", "acct-2")
	own(200, "new", "acct-2")
}
