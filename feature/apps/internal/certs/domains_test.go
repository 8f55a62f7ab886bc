package certs

import (
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// TestANameIsReadyUntilItsCertificateEnds: a name stays ready while its certificate can't be renewed, but not without its DNS record.
func TestANameIsReadyUntilItsCertificateEnds(t *testing.T) {
	fleet, now := apitest.New(t), time.Now()
	fleet.Apply(state.WebSettings.Put(state.WebID, state.Web{Domain: "apps.example.net", Wildcard: true}, nil))
	fleet.Apply(state.Certificates.Put("apps.example.net", state.Certificate{Until: now.Add(time.Hour)}, nil))
	fleet.Apply(state.Hosts.Put("f", state.Host{Role: state.EntryHost, State: state.Ready}, nil))
	fleet.Apply(state.Apps.Put("shop", state.App{}, nil))
	fleet.Apply(state.Placements.Put("p1", state.Placement{App: "shop", Host: "f", Front: true, Key: hostapi.Key{1}}, nil))
	reports := map[string]hostapi.Place{"p1": {State: hostapi.Running,
		Domains: []hostapi.DomainState{{Name: "shop.apps.example.net", Secure: true}}}}
	p := &live.Snapshot{Catalog: state.ReadAll(fleet.View()), Contacts: map[string]live.Contact{"f": {Heard: now, Places: reports}}, Now: now}
	for job, state := range map[string]string{forCertificate: "ready", forDNS: "waiting"} {
		all := Status(p, p.Apps["shop"], map[string]string{job + "apps.example.net": "because"})
		if len(all) != 1 || all[0].State != state || all[0].Reason != "because" {
			t.Errorf("with a fault of %s the app has %+v, want it %s", job, all, state)
		}
	}
	p.Certificates["apps.example.net"].Until = now.Add(-time.Hour)
	if all := Status(p, p.Apps["shop"], nil); all[0].State != "waiting" {
		t.Errorf("with a certificate that has ended, the app has %+v", all)
	}
}

// TestANameBecomesFreeForOthers: the host name belongs to an app that was stopped. Another account now has an app that is called like the
// stopped one.
func TestANameBecomesFreeForOthers(t *testing.T) {
	fleet, now := apitest.New(t), time.Now()
	i := &Issuer{node: featuretest.Node(fleet, feature.Node{Now: func() time.Time { return now }})}
	fleet.Apply(state.Apps.Put("shop", state.App{Account: "acct-66"}, nil))
	fleet.Apply(state.Domains.Put("www.example.org", state.Domain{App: "shop", Account: "acct-42", Proven: now,
		Free: now.Add(state.KeepName)}, nil))
	known := func() bool {
		t.Helper()
		if err := i.customers(t.Context(), state.ReadAll(fleet.View())); err != nil {
			t.Fatal(err)
		}
		_, known := state.Domains.Object(fleet.View(), "www.example.org")
		return known
	}
	if !known() {
		t.Error("the name is not kept for the account of the stopped app")
	}
	if now = now.Add(state.KeepName + time.Hour); known() {
		t.Error("the name is never free again")
	}
}
