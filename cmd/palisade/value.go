package main

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/palisade/palisade/httpapi/wire"
)

// moment is a time on the command line: relative to now, or absolute.
type moment struct{ time.Time }

// UnmarshalText implements encoding.TextUnmarshaler.
func (m *moment) UnmarshalText(b []byte) (err error) {
	m.Time, err = parseTime(string(b), time.Now())
	return err
}

// onlyDuration matches text that can only be meant as a duration.
var onlyDuration = regexp.MustCompile(`^([0-9.]+[A-Za-z]+)+$`)

// parseTime reads a time as people type it. Without a time zone it is local time.
func parseTime(s string, now time.Time) (time.Time, error) {
	typed := strings.ToLower(strings.Join(strings.Fields(s), " "))
	if typed == "now" {
		return now, nil
	}
	relative := strings.TrimPrefix(strings.TrimSpace(s), "+")
	d, err := wire.ParseDuration(relative)
	switch {
	case err == nil:
		return now.Add(d), nil
	case onlyDuration.MatchString(relative):
		return time.Time{}, err
	}
	for _, layout := range []string{time.RFC3339, localLayout} {
		if t, err := time.Parse(layout, s); err == nil {
			return t, nil
		}
	}
	day, clock, _ := strings.Cut(typed, " ")
	if in, ok := map[string]int{"yesterday": -1, "today": 0, "tomorrow": 1}[day]; ok {
		typed = now.AddDate(0, 0, in).Format(time.DateOnly) + " " + clock
	}
	if t, ok := nextTime(typed, now); ok {
		return t, nil
	}
	for _, layout := range []string{"2006-01-02 15:04", "2006-01-02t15:04", time.DateTime, "2.1.2006 15:04"} {
		if t, err := time.ParseInLocation(layout, typed, now.Location()); err == nil {
			return t, nil
		}
	}
	return time.Time{}, fmt.Errorf(
		`%q is not a valid time: want for example "2h" from now, "tomorrow 9:00", "monday 9:00", "1 Jan 9:00" or "2026-12-24 09:00" in local time, or "2026-12-24T09:00:00+01:00"`, s)
}

// nextTime reads "monday 9:00" and "1 jan 9:00" as the next such time after now.
func nextTime(typed string, now time.Time) (time.Time, bool) {
	const fourYears = 4 * 366 // until the next 29 February
	day, clock := typed, ""
	if i := strings.LastIndex(typed, " "); i > 0 {
		day, clock = strings.TrimPrefix(typed[:i], "0"), typed[i+1:]
	}
	at, err := time.Parse("15:04", clock)
	for ahead := 0; err == nil && ahead < fourYears; ahead++ {
		t := time.Date(now.Year(), now.Month(), now.Day()+ahead, at.Hour(), at.Minute(), 0, 0, now.Location())
		for _, layout := range []string{"Monday", "Mon", "2 Jan", "2 January", "Jan 2", "January 2"} {
			if t.After(now) && strings.EqualFold(t.Format(layout), day) {
				return t, true
			}
		}
	}
	return time.Time{}, false
}

// span is a duration on the command line, with days; it is sent as it was typed.
type span string

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *span) UnmarshalText(b []byte) error {
	if _, err := wire.ParseDuration(string(b)); err != nil {
		return err
	}
	*d = span(b)
	return nil
}

func (d span) duration() time.Duration {
	out, _ := wire.ParseDuration(string(d)) // UnmarshalText has checked the text
	return out
}

// plainSpan shows a duration of the API as people write it: "14d", not "336h0m0s".
func plainSpan(text string) string {
	d, err := wire.ParseDuration(text)
	const day = 24 * time.Hour
	switch {
	case err != nil:
		return text
	case d%day == 0:
		return fmt.Sprintf("%dd", d/day)
	case d%time.Hour == 0:
		return fmt.Sprintf("%dh", d/time.Hour)
	case d%time.Minute == 0:
		return fmt.Sprintf("%dm", d/time.Minute)
	}
	return text
}

// rate is a limit of bits or packets per second.
type rate wire.Rate

func (r *rate) given() bool { return *r != rate{} }

// UnmarshalText implements encoding.TextUnmarshaler.
func (r *rate) UnmarshalText(b []byte) error {
	v, err := wire.ParseRate(string(b))
	*r = rate(v)
	return err
}

// port is a protocol and its ports.
type port wire.Port

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *port) UnmarshalText(b []byte) error {
	v, err := wire.ParsePort(string(b))
	*p = port(v)
	return err
}
