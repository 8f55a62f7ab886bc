package httpapi_test

import (
	"cmp"
	"crypto/sha256"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
)

// frontDesk sends requests about the VM web, which has an owner, an address and a payment delay. Its account is blocked.
type frontDesk struct {
	*apitest.Fleet
	t       *testing.T
	handler http.Handler
	key     string
}

func newFrontDesk(t *testing.T) *frontDesk {
	d := &frontDesk{Fleet: apitest.NewUpgraded(t, fsm.Format), t: t}
	server, err := httpapi.New(api.Options{Backend: d.Fleet})
	if err != nil {
		t.Fatal(err)
	}
	d.handler = server.Handler()
	d.RunVM("pve-100", "web", "n1")
	d.Apply(fsm.CreateToken{Name: "shop", Scope: fsm.ScopeBilling, Hash: sha256.Sum256([]byte("shop"))})
	d.want("root PUT /v1/vms/web", `{"owner":"42","addresses":["203.0.113.1"],"do_not_block_until":"2099-01-01T00:00:00Z"}`, 200)
	d.Apply(fsm.AddBlock{Target: fsm.Target{Account: "42"}, Reason: fsm.ReasonAbuse})
	return d
}

// want sends a request, given as "TOKEN METHOD PATH". The answer must have the texts, except for those that begin with "!".
func (d *frontDesk) want(request, body string, status int, texts ...string) string {
	d.t.Helper()
	words := strings.Fields(request)
	r, w := httptest.NewRequest(words[1], words[2], strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer "+cmp.Or(apitest.Tokens()[words[0]], words[0]))
	r.Header.Set("Content-Type", "application/json")
	if d.key != "" {
		r.Header.Set("Idempotency-Key", d.key)
	}
	d.handler.ServeHTTP(w, r)
	wrong := func(s string) bool {
		s, absent := strings.CutPrefix(s, "!")
		return strings.Contains(w.Body.String(), s) == absent
	}
	if w.Code != status || slices.ContainsFunc(texts, wrong) {
		d.t.Errorf("%s %s: %d %s\nwant %d %q", request, body, w.Code, w.Body, status, texts)
	}
	return w.Body.String()
}

func TestPatchKeepsWhatPutRemoves(t *testing.T) {
	d := newFrontDesk(t)
	const patch = " PATCH /v1/vms/web"
	d.want("staff"+patch, `{"addresses":["203.0.113.2"]}`, 200, `"owner":"42"`, "2099-", `"blocked":true`, "!113.1", "!warning")
	d.want("staff"+patch, `{"do_not_block_until":null}`, 403)
	d.want("root"+patch, `{"do_not_block_until":null}`, 200, "113.2", "!2099-")
	d.want("shop"+patch, `{}`, 200, `"owner":"42"`)
	for _, body := range []string{`{"owner":null}`, `{"addresses":[]}`, `{"owner":"42","same_customer":true}`} {
		d.want("shop"+patch, body, 403)
	}
	for _, body := range []string{`{"owner":42}`, `{"ownr":"24"}`, `{"same_customer":true}`, `{"addresses":["x"]}`} {
		d.want("staff"+patch, body, 422)
	}
	d.want("staff PATCH /v1/vms/typo", `{"owner":"24"}`, 404)
	d.want("staff"+patch+"?dry_run=true", `{"owner":null}`, 200, "loses its owner 42")
	d.want("staff PUT /v1/vms/web", `{"addresses":["203.0.113.2"]}`, 200, "loses its owner 42; block b1 (abuse) no longer applies", "PATCH")
}

func TestStaffSeeWhichFiltersAChangeOfOwnerEnds(t *testing.T) {
	d := newFrontDesk(t)
	const patch, kept = " PATCH /v1/vms/web", `"kept_blocks":["b2","b3"]`
	d.Apply(fsm.LiftBlock{ID: "b1"})
	for _, target := range []string{`"to_vm":"web"`, `"to_account":"42"`, `"to_account":"7"`} {
		d.want("staff POST /v1/blocks", `{"target":{`+target+`},"from":{"prefixes":["198.51.100.7"]}}`, 201)
	}
	const own, ofAccount = "filter b2 (no packets from 198.51.100.7) no longer", "filter b3 (no packets from 198.51.100.7) no longer"
	d.want("staff"+patch+"?dry_run=true", `{"owner":"7"}`, 200, own, ofAccount, `"kind":"new_filter","id":"b4"`)
	d.want("staff"+patch+"?dry_run=true", `{"owner":"7","same_customer":true}`, 200, "!"+own, ofAccount)

	d.want("shop"+patch, `{"owner":"7"}`, 200, `"owner":"7"`, "!kept_blocks", "!198.51.100.7")
	d.want("shop"+patch, `{"new_customer":true}`, 403)
	d.want("staff"+patch, `{"owner":"7","new_customer":true,"same_customer":true}`, 422)
	d.want("staff PUT /v1/vms/web", `{"owner":"7","name":"web"}`, 200, kept, "!warning") // it sends back what it has read
	d.want("staff"+patch+"?dry_run=true", `{"owner":"7","same_customer":true}`, 200, "!"+own, ofAccount, "!kept_blocks")
	d.want("staff GET /v1/vms/web", "", 200, kept)
	d.want("staff"+patch, `{"new_customer":true}`, 200, `"owner":"7"`, own, ofAccount, "!b4", "!kept_blocks")
	d.want("staff"+patch, `{"new_customer":true}`, 200, "!warning")
}

func TestRemovingABlockedVMCanBeRetried(t *testing.T) {
	d := newFrontDesk(t)
	d.Apply(fsm.PutObject{Kind: fsm.ObjectQuota, ID: "vm:pve-100", Data: `{"bytes":1}`})
	d.Apply(fsm.AddBlock{Target: fsm.Target{VM: "web"}})
	d.Apply(fsm.ObserveVM{ID: "pve-100", Node: "n1", Phase: fsm.PhaseStopped, Epoch: 1})
	d.key = "remove"
	for range 2 {
		d.want("staff DELETE /v1/vms/web", "", 204)
	}
	d.key = ""
	d.want("staff GET /v1/vms/web", "", 200, "archived_at", `"owner":"42"`, "!113.1")
	d.Apply(fsm.LiftBlock{ID: "b2"})
	d.want("staff DELETE /v1/vms/web", "", 204)
	d.want("staff GET /v1/vms/web", "", 404)
}

func TestOnlyAdminsGrantLongExemptions(t *testing.T) {
	d := newFrontDesk(t)
	const web = `"subject":{"vm":"web"},`
	for fields, status := range map[string]int{
		web + `"incident":"mail"`:                               403,
		web + `"incident":"scan","duration":"7d"`:               201,
		web + `"reason":"unpaid","duration":"169h"`:             403,
		web + `"reason":"abuse","until":"2099-01-01T00:00:00Z"`: 403,
		web + `"ports":["tcp/25"]`:                              201,
		`"subject":{"prefix":"198.51.100.9"},"bans":true`:       403,
	} {
		d.want("staff POST /v1/exemptions", "{"+fields+"}", status)
		d.want("root POST /v1/exemptions?dry_run=true", "{"+fields+"}", 200, "!problem")
	}
}

func TestADeclarationNamesTheAddressesOfOtherCustomers(t *testing.T) {
	d := newFrontDesk(t)
	d.RunVM("pve-101", "shop", "n1")
	d.RunVM("pve-102", "blog", "n1")
	d.Apply(fsm.Network{Prefix: netip.MustParsePrefix("10.0.0.0/8")}.Put()) // private
	d.want("root PATCH /v1/vms/shop", `{"owner":"7","addresses":["198.51.100.9","10.0.0.9"]}`, 200, "!shared_addresses")
	const shared = `"shared_addresses":[{"prefix":"198.51.100.8/31","vm":"pve-101","name":"shop","owner":"7"}]`
	const addresses = `"addresses":["198.51.100.8/31","10.0.0.9"]}`
	d.want("root PATCH /v1/vms/blog?dry_run=true", `{"owner":"7",`+addresses, 200, "!shared_addresses")
	d.want("root PATCH /v1/vms/blog?dry_run=true", `{`+addresses, 200, shared)
	d.want("root PATCH /v1/vms/blog", `{"owner":"8",`+addresses, 200, shared)
	d.want("root PATCH /v1/vms/blog", `{`+addresses, 200, "!shared_addresses") // they are no longer new
}
