package main

import (
	"testing"
	"time"
)

func TestTimesAsPeopleTypeThem(t *testing.T) {
	t.Parallel()
	zone := time.FixedZone("", 3*3600)
	now := time.Date(2026, 12, 21, 18, 30, 0, 0, zone)
	for typed, want := range map[string]string{
		"now": "2026-12-21T18:30:00+03:00", "+2h": "2026-12-21T20:30:00+03:00", "2H": "2026-12-21T20:30:00+03:00",
		"2h": "2026-12-21T20:30:00+03:00", "3d": "2026-12-24T18:30:00+03:00",
		"tomorrow 9:00": "2026-12-22T09:00:00+03:00", "Tomorrow  09:00": "2026-12-22T09:00:00+03:00", "today 23:00": "2026-12-21T23:00:00+03:00",
		"monday 9:00": "2026-12-28T09:00:00+03:00", "Mon 19:00": "2026-12-21T19:00:00+03:00", "1 Jan 9:00": "2027-01-01T09:00:00+03:00",
		"2026-12-24 09:00": "2026-12-24T09:00:00+03:00", "24.12.2026 9:00": "2026-12-24T09:00:00+03:00",
		"2026-12-24T09:00:00+01:00": "2026-12-24T09:00:00+01:00",
		"2026-12-24 09:00:00Z":      "2026-12-24T09:00:00Z",
	} {
		if got, err := parseTime(typed, now); err != nil || got.Format(time.RFC3339) != want {
			t.Errorf("%q: %s, %v, want %s", typed, got.Format(time.RFC3339), err, want)
		}
	}
	for _, typed := range []string{"", "12/24/2026 09:00", "tomorrow", "-2h", "1M", "+1M", "+1y6M", "1 M", "9:00", "2026-13-01 09:00",
		"monday", "31 Feb 9:00"} {
		if got, err := parseTime(typed, now); err == nil {
			t.Errorf("%q was taken for %s", typed, got)
		}
	}
}

func TestPlainSpan(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{"336h0m0s": "14d", "12h0m0s": "12h", "15m0s": "15m", "1m30s": "1m30s", "off": "off"} {
		if got := plainSpan(text); got != want {
			t.Errorf("%s became %s, want %s", text, got, want)
		}
	}
}
