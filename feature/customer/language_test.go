package customer

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

func stamp(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }

func (b *bed) setSite(fields string) *httptest.ResponseRecorder {
	return b.call(http.MethodPut, sitePath, `{"url":"https://status.example.net","name":"Example Hosting",`+fields+`}`)
}

func TestThePageHasTheAccountsLanguageAndTheHostersZone(t *testing.T) {
	b := newBed(t)
	b.setSite(`"time_zone":"Europe/Moscow","language":"RU","pay_url":"https://pay.example/?client={account}"`)
	b.Apply(shared.Profiles.Put(shared.ProfileID("alice"), shared.Profile{Account: "alice", Language: "de-at"}, nil))
	end := time.Now().UTC().Add(time.Hour)
	b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "web"}, Reason: "unpaid", EndsAt: end})
	b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "shop"}, Reason: "maintenance"})
	b.shows("alice", `<html lang="de">`, end.Add(3*time.Hour).Format("02.01.2006, 15:04")+" MSK", "!automatisch",
		`href="https://pay.example/?client=alice">Jetzt bezahlen`)
	b.shows("bob", "техническими работами", "Пока мы не снимем", "!pay.example")

	b.call(http.MethodPost, languagesPath+"/de", `{"file":"page_pay = '<b>Aufladen'"}`)
	b.shows("alice", "&lt;b&gt;Aufladen", "vom Netz getrennt")
	b.call(http.MethodPost, languagesPath+"/fr", `{"file":"language_name = 'Français'\npage_pay = 'Payer'"}`)
	b.shows("alice", "Français")
	if _, page := b.visit(b.link("alice")+"?lang=fr", ""); !strings.Contains(page, "Payer") || !strings.Contains(page, "web is cut off") {
		t.Error(page)
	}
	b.setSite(`"language":"fr"`)
	if w := b.call(http.MethodDelete, languagesPath+"/fr", ""); w.Code != http.StatusConflict {
		t.Errorf("removing the default language: %d %s", w.Code, w.Body)
	}
}

func TestWrongSiteSettingsAreRefused(t *testing.T) {
	b := newBed(t)
	for _, c := range [][2]string{
		{"time_zone", "Berlin"}, {"time_zone", "Local"}, {"language", "german"}, {"language", "fr"},
		{"pay_url", "pay.example"}, {"pay_url", "https://pay.example/{client}"},
	} {
		if w := b.setSite(`"` + c[0] + `":"` + c[1] + `"`); !strings.Contains(w.Body.String(), "body."+c[0]) {
			t.Errorf("%q: %d %s", c, w.Code, w.Body)
		}
	}
}

func TestTheBrowsersLanguage(t *testing.T) {
	for header, want := range map[string]string{"fr, de-CH;q=0.8, en;q=0.5": "de-ch", "fr": "", "": "", "en-US, de": "en-us"} {
		r := &http.Request{Header: http.Header{"Accept-Language": {header}}}
		if got := browserLanguage(r, []string{"de", "en"}); got != want {
			t.Errorf("%q: %q, want %q", header, got, want)
		}
	}
}

func TestEachKindOfIncidentHasTexts(t *testing.T) {
	texts := language.For(nil, language.English)
	for _, k := range incident.AllKinds() {
		if k.ID != "report_child_abuse" && (texts.Text("kind_"+k.ID) == "" || k.Unit != "" && texts.Text("unit_"+k.ID) == "") {
			t.Errorf("%s has no name or no unit", k.ID)
		}
	}
}
