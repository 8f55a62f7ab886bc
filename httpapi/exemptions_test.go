package httpapi

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

func (d helpDesk) exemptions(method, path, body string) *http.Response {
	return d.s.do(d, request{method: method, path: "/v1/exemptions" + path, body: body, token: operatorToken})
}

func TestAllFormsOfExemptionsAreInOneList(t *testing.T) {
	d := newHelpDesk(t)
	d.support("/b1/unblock", `{"only":{"vm":"web"},"duration":"3d"}`)
	d.f.Apply(fsm.PutAccount{ID: "alice", DoNotBlockUntil: time.Now().Add(time.Hour)})
	d.f.Apply(fsm.PutProtected{VM: "shop"})
	d.f.Apply(fsm.PutObject{Kind: "policy", ID: "newsletter", Data: `{"vm":"vm-2","on":["mail"],"mode":"tell"}`})
	asBilling := d.s.do(d, request{method: http.MethodGet, path: "/v1/exemptions", token: panelToken})
	if items := decode[wire.Page[wire.Exemption]](d, asBilling, http.StatusOK).Items; len(items) > 0 {
		t.Errorf("billing reads what staff have granted: %+v", items)
	}
	grace, delay := "web: blocks for unpaid [b1] []", ": new blocks for unpaid [] [b1]"
	tell, protected := "mail: responses to mail [] []", "shop: all blocks [] []"
	for query, want := range map[string][]string{
		"": {grace, delay, protected, tell}, "?vm=web": {grace, delay}, "?account=alice": {grace, delay, tell}, "?block=b1": {grace},
	} {
		var got []string
		for _, e := range decode[wire.Page[wire.Exemption]](d, d.exemptions(http.MethodGet, query, ""), http.StatusOK).Items {
			got = append(got, fmt.Sprintf("%s: %s %v %v", e.VMName, e.What, e.Blocks, e.StillApplies))
			if e.Source != "grant" {
				d.wantRefusal(d.exemptions(http.MethodDelete, "/"+e.ID, ""), "admin")
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q lists %q, want %q", query, got, want)
		}
	}
}

func TestABlockListsOnlyTheExemptionsThatSpareAVMFromIt(t *testing.T) {
	d := helpDesk{newSyncing(t)}
	d.f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Reason: fsm.ReasonUnpaid})
	d.f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Reason: fsm.ReasonAbuse})
	d.f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-2"}, Reason: fsm.ReasonUnpaid})
	d.f.Apply(fsm.GrantExemption{Subject: fsm.Target{VM: "vm-1"}, From: fsm.Cause{Reason: fsm.ReasonUnpaid}, Duration: time.Hour})
	for block, want := range map[string]int{"b1": 1, "b2": 0, "b3": 0} {
		page := decode[wire.Page[wire.Exemption]](d, d.exemptions(http.MethodGet, "?block="+block, ""), http.StatusOK)
		if len(page.Items) != want {
			t.Errorf("%s has the exemptions %+v, want %d", block, page.Items, want)
		}
	}
}

func TestOpeningAPortChangesOnlyTheBlockThatClosesIt(t *testing.T) {
	d := helpDesk{newSyncing(t)}
	for _, port := range []uint16{25, 445} {
		d.f.Apply(fsm.AddBlock{
			Target: fsm.Target{AllVMs: true},
			Terms:  fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out, Ports: []fsm.PortRange{{Protocol: 6, First: port, Last: port}}},
		})
	}
	res := d.exemptions(http.MethodPost, "", `{"subject":{"vm":"web"},"ports":["tcp/25"]}`)
	if changed := decode[wire.ExemptionResult](d, res, http.StatusCreated).Changed; len(changed) != 1 || changed[0].ID != "b1" {
		t.Errorf("the changed blocks are %+v, want only b1", changed)
	}
}

func TestTheOperatorsLimitAppliesHoweverTheyExtend(t *testing.T) {
	const grant = `{"subject":{"account":"alice"},"reason":"unpaid","duration":%q}`
	d := newHelpDesk(t)
	d.wantRefusal(d.exemptions(http.MethodPost, "", fmt.Sprintf(grant, "8d")), "at most 7d")
	dry := decode[wire.Preview](d, d.exemptions(http.MethodPost, "?dry_run=true", fmt.Sprintf(grant, "1d")), http.StatusOK).Would.Exemption
	if len(dry.Changed) != 1 || !dry.Changed[0].Paused {
		t.Errorf("the dry run would change %+v", dry.Changed)
	}
	d.wantCutOff("web mail")
	e := decode[wire.ExemptionResult](d, d.exemptions(http.MethodPost, "?wait=enforced", fmt.Sprintf(grant, "1d")), http.StatusCreated)
	d.wantCutOff("")
	d.wantRefusal(d.exemptions(http.MethodPost, "", fmt.Sprintf(grant, "1h")), "for longer already")
	d.wantRefusal(d.exemptions(http.MethodPatch, "/"+e.ID, `{"duration":"8d"}`), "at most 7d")
	expected := d.f.Apply(fsm.GrantExemption{Subject: fsm.Target{VM: "web"}, From: fsm.Cause{Incident: "mail", Rate: 500}})
	d.wantRefusal(d.exemptions(http.MethodPatch, "/"+expected.Exemption.ID, `{"duration":"8d"}`), "at most 7d")
	later := fmt.Sprintf(`{"starts_at":%q}`, time.Now().Add(200*time.Hour).Format(time.RFC3339))
	d.wantRefusal(d.s.do(d, request{method: http.MethodPatch, path: "/v1/blocks/b1", body: later, token: operatorToken,
		header: map[string]string{"If-Match": api.ETag(e.Changed[0].Revision)}}), "at most 7d")
	decode[wire.ExemptionResult](d, d.exemptions(http.MethodDelete, "/"+e.ID, ""), http.StatusOK)
	d.wantCutOff("web mail")
}

func TestAnAllowedAddressIsBannedOnlyAfterwards(t *testing.T) {
	d := newHelpDesk(t)
	ban := func(path, length string) *http.Response {
		return d.s.do(d, request{method: http.MethodPut, path: "/v1/bans/" + path, body: fmt.Sprintf(`{"duration":%q}`, length)})
	}
	decode[any](d, ban("203.0.113.9", "1h"), http.StatusOK)
	allow := `{"subject":{"prefix":"203.0.113.9"},"bans":true,"duration":"30m"}`
	e := decode[wire.ExemptionResult](d, d.exemptions(http.MethodPost, "", allow), http.StatusCreated)
	d.wantRefusal(ban("203.0.113.9?name=short", "10m"), e.ID)
	decode[any](d, ban("203.0.113.9?name=long", "1d"), http.StatusOK)
	decode[any](d, ban("203.0.113.0/24", "1d"), http.StatusOK)
	address := fsm.Target{Prefix: netip.MustParsePrefix("203.0.113.9/32")}
	blocks := d.f.View().OpenOnAddresses(address.Prefix)
	for _, b := range blocks {
		if len(blocks) != 3 || !b.Due().Equal(e.EndsAt) || b.State == fsm.BlockActive && !b.Excepts(address) {
			t.Errorf("of %d bans, this one does not wait until %v: %+v", len(blocks), e.EndsAt, b)
		}
	}
}

func TestBillingListsTheExemptionsThatItHasSold(t *testing.T) {
	d := newHelpDesk(t)
	for _, actor := range []string{"token:panel", "token:another-panel"} {
		op := fsm.GrantExemption{Subject: fsm.Target{VM: "web"}, From: fsm.Cause{On: fsm.Target{AllVMs: true}}}
		if res, err := d.f.Propose(t.Context(), fsm.Command{Actor: actor, Op: op}); err != nil || res.Err != nil {
			t.Fatal(err, res.Err)
		}
	}
	res := d.s.do(d, request{method: http.MethodGet, path: "/v1/exemptions", token: panelToken})
	if items := decode[wire.Page[wire.Exemption]](d, res, http.StatusOK).Items; len(items) != 1 || items[0].Actor != "token:panel" {
		t.Errorf("billing reads %+v", items)
	}
}

func TestBadExemptionsAreRefused(t *testing.T) {
	d := newHelpDesk(t)
	for body, want := range map[string]string{
		`{"subject":{"vm":"web"}}`:                                  "exactly one of reason",
		`{"subject":{"list":"feed"},"reason":"x"}`:                  "exactly one of vm",
		`{"subject":{"vm":"web"},"bans":true}`:                      "is for an address",
		`{"subject":{"vm":"web"},"list":"typo"}`:                    "no such list",
		`{"subject":{"vm":"web"},"incident":"spam"}`:                "want one of",
		`{"subject":{"vm":"nobody"},"ports":["tcp/25"]}`:            "nobody",
		`{"subject":{"prefix":"198.18.0.0/15"},"ports":["tcp/25"]}`: "too wide",
		`{"subject":{"vm":"web"},"reason":"unpaid"}`:                "needs an end",
	} {
		d.wantRefusal(d.s.do(d, request{method: http.MethodPost, path: "/v1/exemptions", body: body}), want)
	}
}
