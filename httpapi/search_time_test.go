package httpapi

import (
	"cmp"
	"net/url"
	"testing"
	"time"

	"github.com/palisade/palisade/httpapi/wire"
)

func TestTimeIsParsedInTheCallersZone(t *testing.T) {
	s := newServer(t, newFleet(t))
	parse := func(text, zone string) wire.ParsedTime {
		return decode[wire.ParsedTime](t, s.do(t, request{path: "/v1/time?" + url.Values{"text": {text}, "zone": {zone}}.Encode()}), 200)
	}
	day := parse("5 января 2027", "Europe/Moscow")
	if day.At.Format(time.RFC3339) != "2027-01-04T21:00:00Z" || day.Until.Sub(day.At) != 24*time.Hour || day.Zoned {
		t.Errorf("a day: %+v", day)
	}
	if week := parse("1w", "Etc/Unknown"); week.Duration != "7d" || week.Seconds != 7*24*3600 {
		t.Errorf("a week: %+v", week)
	}
	for _, c := range []struct{ text, zone, problem string }{
		{"18:00", "Etc/Unknown", "unknown_zone"}, {"18:00", "Local", "unknown_zone"}, {"soon", "UTC", "unreadable"},
		{"9999-12-31", "UTC", "no_such_date"},
	} {
		if got := parse(c.text, c.zone); got.Problem != c.problem || !got.At.IsZero() || got.Detail == "" {
			t.Errorf("%+v: %+v", c, got)
		}
	}
}

func TestSearchNeverDropsATime(t *testing.T) {
	f := newFleet(t)
	f.RunVM("vm-1", "web", "n1", "203.0.113.78")
	s := newServer(t, f)
	for want, queries := range map[string][]string{
		"203.0.113.78 2026-12-29T13:26:00Z": {
			"203.0.113.78 2026-12-29 13:26 UTC", "29.12.2026 16:26, 203.0.113.78", "203[.]0[.]113[.]78:25 at 2026-12-29T13:26:00Z",
			`203.0.113.78 - - [29/Dec/2026:14:26:00 +0100] "GET / HTTP/1.1" 200 5`, "http://203.0.113.78/a.php 2026-12-29 16:26",
		},
		"2001:db8::7 2026-12-29T13:26:00Z": {"[2001:db8::7]:443 Dec 29 16:26:00 2026"},
		"203.0.113.78 unreadable":          {"203.0.113.78 last night", "203.0.113.78 2026-12-29 13:2"},
		"203.0.113.78 unknown_zone":        {"203.0.113.78 2026-12-29 13:26 CST"},
		"":                                 {"203.0.113.78", "203.0.113.78:25", "hxxp://203.0.113.78/a.php", "SRC=203.0.113.78", "web"},
	} {
		for _, query := range queries {
			found := decode[wire.Found](t, s.do(t, request{path: "/v1/search?zone=Europe/Moscow&q=" + url.QueryEscape(query)}), 200)
			got := ""
			if a := found.AddressAt; a != nil {
				got = a.Address + " " + cmp.Or(a.Time.Problem, a.Time.At.Format(time.RFC3339))
			}
			if got != want || want != "" && len(found.VMs) > 0 {
				t.Errorf("%q: %q and %d VMs, want %q", query, got, len(found.VMs), want)
			}
		}
	}
}
