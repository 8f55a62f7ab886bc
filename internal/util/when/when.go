// Package when parses times as people type them and as logs print them, in English and Russian. The command line calls it directly, and
// the web page through GET /v1/time.
//
// Every word of a text must be understood, and a text with two meanings is refused: a wrong time names the wrong customer. That rules out
// parsers that pick a time out of a sentence and skip the rest.
package when

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/palisade/palisade/internal/util/configtype"
)

// Direction says whether "friday", "18:00" and "2h" lie after or before now.
type Direction int

// The directions.
const (
	Future Direction = 1
	Past   Direction = -1
	// Through is Future for the end of an exemption. The name of a day, such as "friday" or "tomorrow", then includes that day.
	Through Direction = 2
)

// Result is a parsed time.
type Result struct {
	Time      time.Time     // a day without a time of day is its first moment, but see Through
	Precision time.Duration // length of the day, hour or minute that the text names; 0 if it has seconds or is relative
	Duration  time.Duration // set if the text is a plain duration such as "2 days", without "in" or "ago"
	Zoned     bool          // the result does not depend on the caller's time zone
}

// Problem says why a text was refused. The values are part of the API.
type Problem string

// The problems.
const (
	Unreadable    Problem = "unreadable"
	AmbiguousDate Problem = "ambiguous_date"
	NoSuchDate    Problem = "no_such_date"
	UnknownZone   Problem = "unknown_zone"
	ClockChange   Problem = "clock_change"
)

// Error is the type of all errors of Parse.
type Error struct {
	Problem Problem
	message string
}

func (e *Error) Error() string { return e.message }

func refuse(p Problem, format string, args ...any) *Error {
	return &Error{Problem: p, message: fmt.Sprintf(format, args...)}
}

const (
	maxLength = 255
	examples  = `want for example "2 days", "18:00", "tomorrow", "friday 9am", "2027-01-05" or "2027-01-05 09:00 UTC"`
)

var (
	relativeForm = regexp.MustCompile(`(?i)^(in |через |\+|-)?(.*?)( ago| назад| from now)?$`)
	durationLike = regexp.MustCompile(`^([0-9.]+ ?\pL+ ?)+$`)
)

// Parse reads a time. If the text names no zone, it is in the location of now.
func Parse(text string, now time.Time, direction Direction) (Result, error) {
	if len(text) > maxLength {
		return Result{}, refuse(Unreadable, "the text is too long for a time: %s", examples)
	}
	text = strings.Join(strings.Fields(text), " ")
	if strings.EqualFold(text, "now") || strings.EqualFold(text, "сейчас") {
		return Result{Time: now, Zoned: true}, nil
	}
	m := relativeForm.FindStringSubmatch(text)
	length, durationErr := configtype.ParseDuration(m[2])
	if durationErr == nil {
		if r, ok := relative(strings.ToLower(m[1]+"_"+m[3]), length, now, direction); ok {
			return r, nil
		}
	}
	var r Result
	f, err := scan(text)
	if err == nil {
		r, err = f.resolve(now, direction)
	}
	switch {
	case err == nil:
		return r, nil
	case err.Problem == Unreadable && durationErr != nil && durationLike.MatchString(m[2]):
		return Result{}, refuse(Unreadable, "%v", durationErr)
	}
	return Result{}, refuse(err.Problem, "%q is not a valid time: %v", text, err)
}

// relative counts a duration from now. In form, an underscore stands for the duration.
func relative(form string, length time.Duration, now time.Time, direction Direction) (Result, bool) {
	ahead, back := Result{Time: now.Add(length), Zoned: true}, Result{Time: now.Add(-length), Zoned: true}
	switch form {
	case "_":
		ahead.Duration, back.Duration = length, length
		if direction == Past {
			return back, true
		}
		return ahead, true
	case "+_":
		ahead.Duration = length
		return ahead, true
	case "in _", "через _", "_ from now":
		return ahead, true
	case "_ ago", "_ назад":
		return back, true
	case "-_":
		return back, direction == Past
	}
	return Result{}, false
}

// portableDuration is the syntax in which durations are stored.
var portableDuration = regexp.MustCompile(`^(\d{1,6}[dy])?([\d.]+(h|m|s|ms))*$`)

// Canonical rewrites a duration such as "1 week" as "7d". Use it before a duration is stored or sent as text.
// A text that is not a duration is returned unchanged.
func Canonical(text string) string {
	if portableDuration.MatchString(text) {
		return text
	}
	return Shortest(text)
}

// Shortest rewrites any duration in its largest whole unit, for example "720h0m0s" as "30d". Other texts are returned unchanged.
func Shortest(text string) string {
	const day = 24 * time.Hour
	d, err := configtype.ParseDuration(text)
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
	return d.String()
}
