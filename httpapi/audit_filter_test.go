package httpapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

func TestTheListAndTheExportOfTheAuditHaveTheSameFilters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := withUser(t, "ann", fsm.ScopeAdmin)
		screening(t, f)
		f.RunVM("vm-3", "guest3", "n1", "192.0.2.7")
		s := newServer(t, f)
		later := func() string {
			time.Sleep(time.Minute)
			return time.Now().UTC().Format(time.RFC3339)
		}
		ann := newBrowser(s)
		decode[wire.Whoami](t, ann.login(t, "ann", rightPassword), 200)
		morning := later()
		decode[wire.Block](t, ann.do(t, "POST", "/v1/blocks", `{"target":{"vm":"guest3"},"reason":"abuse"}`), 201)
		noon := later()
		s.do(t, request{method: http.MethodPost, path: "/v1/blocks", body: `{"target":{"prefix":"203.0.113.9"},"reason":"abuse"}`})
		evening := later()
		ann.setUpCodes(t)
		s.do(t, request{method: http.MethodDelete, path: "/v1/users/ann/codes"})
		s.do(t, putUser("ann", `{"scope":"viewer"}`))
		s.do(t, putUser("ann", `{"password":"another good password","change_password":true}`))
		s.do(t, putUser("ann", `{"password":"a third good password","scope":"operator"}`))
		f.Apply(fsm.RefusedLogins{Total: 1, Logins: []fsm.RefusedLogin{{User: "ann", From: "192.0.2.1", Count: 1}}})

		for query, want := range map[string]string{
			"action=block&actor=ann":                    "b1",
			"action=block&actor=user:ann":               "b1",
			"action=block&object=guest3":                "b1",
			"action=block&object=203.0.113.9":           "b2",
			"since=" + morning + "&until=" + noon:       "b1",
			"since=" + noon + "&until=" + evening:       "b2",
			"action=user.put:password":                  "ann:password ann:password", //nolint:dupword // two records
			"action=session&outcome=refused&object=ann": "-",
			"action=user&object=ann": "ann:created ann:codes_set ann:codes_reset ann:role ann:password ann:must_change_password " +
				"ann:password ann:role",
			"action=block&actor=Ann":                    "b1",
			"action=block&terms=ANN%0AGuest3":           "b1",
			"action=block&terms=ann%0A203.0.113.9":      "",
			"action=block&terms=192.0.2.7":              "b1",
			"action=block&terms=nn":                     "",
			"action=block&terms=reason":                 "",
			"terms=x-y%09action=user.put:role%0Aviewer": "ann:role ann:role", //nolint:dupword // two records
			"terms=x-y%09action=user.put%2Bnew":         "ann:created",
			"terms=x-y%09%22logins%22:":                 "-",
			"origin=people&outcome=refused":             "-",
			"origin=people&action=block":                "b1 b2",
			"origin=system&action=block":                "",
			"origin=people&action=vm.observe":           "",
			"origin=system&action=vm.observe":           "vm-3",
			"actor=nobody":                              "",
			"actor=anonymous":                           "-",
			"object=192.0.2.1":                          "-",
			"outcome=refused&actor=n1":                  "",
			"outcome=refused&actor=node:n1":             "",
		} {
			listed := decode[wire.Page[wire.AuditRecord]](t, s.do(t, request{path: "/v1/audit?order=oldest&" + query}), 200).Items
			var got []string
			for _, r := range listed {
				got = append(got, strings.TrimSuffix(cmp.Or(r.Object, "-")+":"+r.Change, ":"))
			}
			if strings.Join(got, " ") != want {
				t.Errorf("%s lists %q, want %q", query, got, want)
			}
			if newest, _ := auditPage(t, s, query); len(newest) != len(listed) {
				t.Errorf("%s lists %v backwards", query, newest)
			}
			exported := json.NewDecoder(bytes.NewReader(answered(t, s.do(t, request{path: "/v1/audit/export?" + query}))))
			for _, r := range listed {
				var line wire.AuditRecord
				if err := exported.Decode(&line); err != nil || line.Seq != r.Seq {
					t.Errorf("%s exports record %d for %d: %v", query, line.Seq, r.Seq, err)
				}
			}
			if exported.More() {
				t.Errorf("%s exports more than it lists", query)
			}
		}
	})
}

func TestTheAuditOfOneCustomerHasNoRecordsOfAnother(t *testing.T) {
	f := newFleet(t)
	for _, vm := range []fsm.DeclareVM{
		{ID: "vm-1", Name: "web1", Owner: "acct-7"}, {ID: "vm-2", Name: "db", Owner: "acct-7"}, {ID: "vm-3", Name: "db", Owner: "acct-7"},
		{ID: "vm-4", Name: "web1", Owner: "acct-8"}, {ID: "vm-5", Name: "acct-7", Owner: "acct-8"}, {ID: "vm-6", Name: "vm-1", Owner: "acct-8"},
		{ID: "vm-7", Name: "db", Owner: "acct-8"}, {ID: "vm-7", Name: "renamed", Owner: "acct-8"},
	} {
		f.Apply(vm)
	}
	s := newServer(t, f)
	decode[wire.Block](t, s.do(t, request{method: "POST", path: "/v1/blocks", body: `{"target":{"account":"acct-7"},"reason":"abuse"}`}), 201)
	for object, want := range map[string]string{"vm-1": "vm-1", "acct-7": "b1", "db": "vm-2 vm-3"} {
		var got []string
		for _, r := range decode[wire.Page[wire.AuditRecord]](t, s.do(t, request{path: "/v1/audit?order=oldest&object=" + object}), 200).Items {
			got = append(got, r.Object)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s lists %q, want %q", object, got, want)
		}
	}
	for _, path := range []string{"/v1/audit", "/v1/audit/export"} {
		if p := refused(t, s, request{path: path + "?object=web1"}, 409, wire.CodeAmbiguous); !strings.Contains(p.Detail, "vm-1, vm-4") {
			t.Errorf("%s is refused with %q", path, p.Detail)
		}
	}
}
