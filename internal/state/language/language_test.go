package language

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func load(t *testing.T, s *fsmtest.State, tag, file string) (changed int) {
	t.Helper()
	ops, err := Load(s.View(), tag, file)
	if err != nil {
		t.Fatal(err)
	}
	for _, op := range ops {
		s.Apply(op)
	}
	return len(ops)
}

func TestShippedLanguages(t *testing.T) {
	for _, tag := range []string{"en", "de", "ru"} {
		texts, err := parse(shippedFile(tag))
		if err != nil {
			t.Fatal(tag, err)
		}
		for key, english := range shipped()[English] {
			if texts[key] == "" || !slices.Equal(placeholders(texts[key]), placeholders(english)) {
				t.Errorf("%s is %q in English, and %q in %s", key, english, texts[key], tag)
			}
		}
		if exported, err := parse(For(nil, tag).Export()); !maps.Equal(exported, texts) {
			t.Errorf("the export of %s differs from its files: %v", tag, err)
		}
	}
}

func TestTextsFallBack(t *testing.T) {
	s := fsmtest.New(t)
	load(t, s, "en", "page_pay = 'Top up'")
	load(t, s, "pt", "\ufefflanguage_name = 'Português'\r\npage_since = 'Desde'\r\npage_until = 'Até'")
	load(t, s, "pt-br", "language_name = 'Brasil'\npage_until = '''\r\nAté\r\n\"a\"\u200f\\'''")
	load(t, s, "pt", "page_note = 'Nota'")
	for _, c := range [][3]string{
		{"pt_BR", "page_until", "Até\n\"a\"\u200f\\"}, {"pt-br", "page_since", "Desde"}, {"pt-br", "page_pay", "Top up"},
		{"pt", "page_began", "Began"}, {"de-at", "page_pay", "Jetzt bezahlen"}, {"", "page_pay", "Top up"}, {"de", "unknown", ""},
	} {
		if got := For(s.View(), c[0]).Text(c[1]); got != c[2] {
			t.Errorf("%q: got %q", c, got)
		}
	}
	if n := load(t, s, "pt-br", For(s.View(), "pt-br").Export()); n != 0 {
		t.Errorf("an unchanged export changes %d texts", n)
	}
	load(t, s, "en", "page_pay = ''")
	if en, pt := Remove(s.View(), "en"), Remove(s.View(), "pt"); len(en) != 0 || len(pt) != 4 {
		t.Errorf("stored: %v and %v", en, pt)
	}
}

func TestAHostersTranslationComesBeforeAnEnglishVariant(t *testing.T) {
	s := fsmtest.New(t)
	load(t, s, "fr", "language_name = 'Français'\nautomatic = 'Automatique.'")
	if got := For(s.View(), "fr").OfProtection().Text("automatic"); got != "Automatique." {
		t.Error(got)
	}
}

func TestWrongFilesAreRefused(t *testing.T) {
	view := fsmtest.New(t).View()
	for file, want := range map[string]string{
		"# note\n\npage_app = 'App {Name}'": `line 3: page_app has "{Name}", but takes only {name}`,
		"page_app = '''\nApp\n{nom}'''":     "line 3:",
		"page_app = '{name'":                `line 1: page_app has "{name"`,
		"page_app = '{{name}}'":             "line 1:",
		"page_pay = '{name}'":               "takes no placeholders",
		"\npage_pey = 'x'":                  "line 2: there is no text",
		"page_pay = 'x'\npage_pay = 'y'":    "line 2: page_pay is given twice",
		"page_pay = 'x'\npage_note = „y“":   "line 2:",
		"\npage_pay = \"x":                  "line 2:",
		"[texts]":                           "line 1: write each",
		"page_pay = 1":                      "line 1: write each",
		`page_pay = "\r"`:                   "control character",
		"# empty":                           "no texts",
		"page_pay = 'Payer'":                "its own name",
		"language_name = 'Deutsch'":         "like de; check the tag",
	} {
		if _, err := Load(view, "fr", file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", file, err, want)
		}
	}
}

func TestValuesAndTimes(t *testing.T) {
	de := For(nil, "de")
	at := de.Time(time.Date(2027, 3, 1, 23, 0, 0, 0, time.UTC), time.FixedZone("+03", 3*3600))
	if got := de.Text("page_window", "count", "{end}", "end", at); got != "{end}, bis 02.03.2027, 02:00 UTC+03:00" {
		t.Error(got)
	}
}

func TestEachReasonHasItsSuspensionPage(t *testing.T) {
	s, settings := fsmtest.New(t), fsm.DefaultSettings()
	s.Apply(shared.Profiles.Put(shared.ProfileID("42"), shared.Profile{Account: "42", Language: "de"}, nil))
	for url, want := range map[string]string{"https://pay.example/{account}": "", "https://pay.example/": "https://pay.example/"} {
		s.Apply(Sites.Put(SiteID, Site{Language: "ru", PayURL: url}, nil))
		if page := SuspensionFor(s.View(), "7", "unpaid"); page.Link != want || page.Title != "Сайт приостановлен" {
			t.Errorf("%+v", page)
		}
	}
	settings.RedirectTitle, settings.RedirectText, settings.RedirectLink = "Pay", "Pay the bill.", "https://pay.example/"
	s.Apply(fsm.PutSettings{Settings: settings})
	for reason, pay := range map[string]bool{
		"unpaid": true, "overdue": true, "maintenance": false, "attack": false, "abuse": false, "legal": false, "quota": false, "traffic": false,
	} {
		page := SuspensionFor(s.View(), "42", reason)
		if (page.Title == "Pay") != pay || (page.Link != "") != pay || strings.HasPrefix(page.Text, "Diese Website") == pay {
			t.Errorf("%s: %+v", reason, page)
		}
	}
}
