package when

import (
	"errors"
	"strings"
	"testing"
	"time"
)

// tuesday returns 29 December 2026, 15:30 in Berlin.
func tuesday(tb testing.TB) time.Time {
	tb.Helper()
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		tb.Fatal(err)
	}
	return time.Date(2026, 12, 29, 15, 30, 0, 0, berlin)
}

func checkTimes(t *testing.T, direction Direction, cases map[string][]string) {
	t.Helper()
	for want, texts := range cases {
		for _, text := range texts {
			if got, err := Parse(text, tuesday(t), direction); err != nil || got.Time.Format(time.RFC3339Nano) != want {
				t.Errorf("%q: %s, %v; want %s", text, got.Time.Format(time.RFC3339Nano), err, want)
			}
		}
	}
}

func TestFuture(t *testing.T) {
	checkTimes(t, Future, map[string][]string{
		"2026-12-29T15:30:00+01:00": {"now", " Сейчас "},
		"2026-12-29T00:00:00+01:00": {"today", "29 Dec"},
		"2026-12-29T18:00:00+01:00": {"18:00", "6pm", "at 6 P.M.", "today 18:00", "Tue 18:00", "2.5H", "+2h30m", "2 hours 30 min"},
		"2026-12-30T00:00:00+01:00": {"tomorrow", "завтра", "12am", "wednesday"},
		"2026-12-30T09:00:00+01:00": {"9:00", "Tomorrow  09:00", "9am tomorrow", "завтра в 9:00", "ср, 30 дек., 09:00 GMT+1"},
		"2026-12-30T12:00:00+01:00": {"noon", "12pm"},
		"2026-12-31T15:30:00+01:00": {"2 days", "2d", "in 2 days", "через 2 дня", "2 days from now"},
		"2027-01-01T09:00:00+01:00": {"friday 9am", "в пятницу в 9:00", "1 Jan 9:00", "January 1st, 2027 9am", "1.1.2027 9:00"},
		"2027-01-05T00:00:00+01:00": {"2027-01-05", "tuesday", "5 января 2027 г.", "5th of January"},
		"2027-01-05T15:30:00+01:00": {"1w", "a week", "через неделю", "tuesday 15:30"},
		"2027-01-05T18:00:00+01:00": {"next tuesday 18:00", "2027-01-05T18:00"},
		"2027-07-01T09:00:00+02:00": {"1 jul 9:00"},
		"2028-02-29T00:00:00+01:00": {"29 feb"},
		"2026-12-29T15:00:00Z":      {"15:00 utc"},
		"2026-12-31T09:00:00+13:00": {"tomorrow 9:00 Pacific/Auckland"}, // it is Wednesday there
		"2027-09-05T01:00:00-03:00": {"2027-09-05 America/Santiago"},    // this day has no midnight
	})
}

func TestPast(t *testing.T) {
	checkTimes(t, Past, map[string][]string{
		"2026-12-29T13:26:00Z": {"2026-12-29 13:26 UTC", "2026-12-29T13:26:00Z", "2026-12-29 13:26:00Z", "[29/Dec/2026:13:26:00 +0000]",
			"Tue Dec 29 13:26:00 UTC 2026", "Tue, 29 Dec 2026 13:26:00 GMT", "2026-12-29 13:26:00 +0000 UTC"},
		"2026-12-29T13:26:00+01:00":    {"Dec 29 13:26:00", "13:26", "2026/12/29 13:26:00", "29-Dec-2026 13:26 CET", "tuesday 1:26pm"},
		"2026-12-29T13:26:00.25+01:00": {"[Tue Dec 29 13:26:00.250000 2026]", "2026-12-29 13:26:00,250"},
		"2026-12-29T03:26:00-08:00":    {"29 Dec 2026 03:26:00 -0800 (PST)", "2026-12-29T03:26-08:00", "2026-12-29 03:26:00-08:00"},
		"2026-12-29T13:26:00+05:30":    {"13:26 UTC+5:30", "13:26 +0530"},
		"2026-12-29T13:30:00+01:00":    {"2h", "-2h", "2 hours ago", "2 часа назад"},
		"2026-12-28T18:00:00+01:00":    {"18:00", "yesterday 6pm", "monday 18:00"},
		"2026-12-22T00:00:00+01:00":    {"last tuesday"},
		"2026-01-05T08:00:00+01:00":    {"Jan  5 08:00:00"},
		"2026-10-25T02:30:00+02:00":    {"2026-10-25 02:30 +0200"},
	})
}

func TestRefusals(t *testing.T) {
	for want, texts := range map[Problem][]string{
		Unreadable: {"", "at", "9", "2027", "UTC", "-2h", "1M", "+1y6M", "1 M", "1 month", "in 2h ago", "tomorrow evening", "tomorrow 9",
			"tomorrow +2", "25:00", "9:60", "9:5", "13pm", "9:00 10:00", "09:00-10:00", "today 1 jan", "next", "mond 9:00", "9:00 +1500",
			"2026-12-29 13:26 or so", "2026-12-29 1326", "Dec 13:26", "\xff", strings.Repeat("at ", 100) + "9:00"},
		AmbiguousDate: {"12/24/2026 09:00", "9:00 3/4", "03-04-2027"},
		NoSuchDate:    {"2026-13-01 09:00", "31 Feb 9:00", "29.02.2027", "monday 2026-12-29", "0001-01-01T00:00:00Z"},
		UnknownZone:   {"13:26 CST", "13:26 Mars/Olympus", "13:26 +0100 UTC"},
		ClockChange:   {"2027-03-28 02:30", "2026-10-25 02:30"},
	} {
		for _, text := range texts {
			var refusal *Error
			if got, err := Parse(text, tuesday(t), Future); !errors.As(err, &refusal) || refusal.Problem != want {
				t.Errorf("%q: %s, %v; want %s", text, got.Time, err, want)
			}
		}
	}
}

func TestResultDescribesTheText(t *testing.T) {
	for text, want := range map[string]Result{
		"2026-10-25": {Precision: 25 * time.Hour}, "9am": {Precision: time.Hour}, "9:00 UTC": {Precision: time.Minute, Zoned: true},
		"9:00:00": {}, "2 days": {Duration: 48 * time.Hour, Zoned: true}, "in 2 days": {Zoned: true},
	} {
		got, err := Parse(text, tuesday(t), Future)
		got.Time = time.Time{}
		if err != nil || got != want {
			t.Errorf("%q: %+v, %v; want %+v", text, got, err, want)
		}
	}
}

func TestCanonical(t *testing.T) {
	for text, want := range map[string]string{
		"1w": "7d", "1.5d": "36h", "10 минут": "10m", "90 sec": "1m30s", "72h": "72h", "1d12h": "1d12h", "never": "never", "": "",
	} {
		if got := Canonical(text); got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
}

// No word is ever skipped: a valid time becomes invalid when an unknown word is added.
func FuzzParse(f *testing.F) {
	for _, text := range []string{"friday 9am", "[29/Dec/2026:13:26:00 +0000]", "через 2 дня", "Dec 29 13:26:00 Europe/Berlin"} {
		f.Add(text)
	}
	now := tuesday(f)
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := Parse(text, now, Past); err != nil {
			return
		}
		for _, longer := range []string{"roughly " + text, text + " roughly"} {
			if got, err := Parse(longer, now, Past); err == nil {
				t.Errorf("%q was taken for %s", longer, got.Time)
			}
		}
	})
}

func TestNearDatesKeepTheirYear(t *testing.T) {
	for days := range 7 { // across New Year
		now := tuesday(t).AddDate(0, 0, days)
		for _, direction := range []Direction{Future, Past} {
			check := func(want time.Time, layout string) {
				t.Helper()
				got, err := Parse(want.Format(layout), now, direction)
				if err != nil || want.Before(got.Time) || want.Sub(got.Time) > got.Precision {
					t.Errorf("%q at %s in direction %d: %s, %v", want.Format(layout), now, direction, got.Time, err)
				}
			}
			for _, distance := range []time.Duration{0, 3 * time.Minute, 24 * time.Hour, 48 * time.Hour} {
				for _, want := range []time.Time{now.Add(distance), now.Add(-distance)} {
					check(want, "Jan 2 15:04")
					check(want, "Mon 2 Jan")
					check(want.In(time.FixedZone("", 13*3600)), "Jan 2 15:04:05 -0700")
				}
			}
			check(now.AddDate(int(direction), 0, -3*int(direction)), "Jan 2 15:04") // three days away, the direction decides
		}
	}
}
