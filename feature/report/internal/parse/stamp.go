package parse

import (
	"cmp"
	"regexp"
	"strings"
	"time"

	"github.com/palisade/palisade/internal/util/when"
)

// stamp is a time in a report, or a range such as 10:00-10:05.
type stamp struct {
	first, last time.Time
	zoned       bool // else it is given as if it were UTC
}

const (
	clockPattern = `(?P<hour>\d\d?):(?P<minute>\d\d)(?::(?P<second>\d\d)(?:[.,]\d+)?)?(?: ?(?P<half>[AaPp])\.?[Mm]\b\.?)?`
	monthPattern = `(?P<month>Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)[a-z]*`
)

// Dates that have only numbers are exact only with the year first, because 03/04 can be in March or in April.
var (
	isoStamp    = regexp.MustCompile(`\b(?P<year>\d{4})[-/.](?P<month>\d\d)[-/.](?P<day>\d\d)[T ,]+(?:at )?` + clockPattern)
	mailStamp   = regexp.MustCompile(`\b(?P<day>\d\d?)[ /-]` + monthPattern + `[ /-](?P<year>\d{4})[ :,]+(?:at )?` + clockPattern)
	usStamp     = regexp.MustCompile(`\b` + monthPattern + ` +(?P<day>\d\d?),? (?P<year>\d{4})[ ,]+(?:at )?` + clockPattern)
	syslogStamp = regexp.MustCompile(`\b` + monthPattern + ` +(?P<day>\d\d?) ` + clockPattern +
		`(?:(?P<zone> [A-Z]{3,4}| [+-]\d{4})? (?P<year>20\d\d)(?:$|[^\w:.]|\.\s))?`)
	rangeEnd       = regexp.MustCompile(`^ ?(?:-|–|to|until|and) ?` + clockPattern)
	dayWithoutYear = regexp.MustCompile(`\b(?:` + monthPattern + ` +(\d\d?)(?:st|nd|rd|th)?|(\d\d?)(?:st|nd|rd|th)? ` + monthPattern + `)\b`)
	anyDate        = regexp.MustCompile(`\b(?:(20\d\d)[-/.](\d\d?)[-/.](\d\d?)|` +
		`(\d\d?|[A-Z][a-z]{2,8})(?:st|nd|rd|th)?[-/. ]+(\d\d?|\pL{3,9})(?:st|nd|rd|th)?[-/., ]+(20\d\d)\b)`)
)

// groups returns the named groups of the first match, nil if there is none, and the text after it.
func groups(pattern *regexp.Regexp, s string) (named map[string]string, rest string) {
	at := pattern.FindStringSubmatchIndex(s)
	if at == nil {
		return nil, s
	}
	named = map[string]string{}
	for i, name := range pattern.SubexpNames() {
		if at[2*i] >= 0 {
			named[name] = s[at[2*i]:at[2*i+1]]
		}
	}
	return named, s[at[1]:]
}

// monthOf reads the number or the English name of a month; 0 if it is neither.
func monthOf(s string) time.Month {
	if named, err := time.Parse("Jan", s[:min(len(s), 3)]); err == nil {
		return named.Month()
	}
	return time.Month(number(s))
}

func timeOfDay(g map[string]string) time.Duration {
	hour := number(g["hour"])
	switch g["half"] {
	case "A", "a":
		hour %= 12
	case "P", "p":
		hour = hour%12 + 12
	}
	return time.Duration(hour*3600+number(g["minute"])*60+number(g["second"])) * time.Second
}

// stampIn returns the first time in a line. One without a year is the last such time up to when.NearDays after today. One without a
// zone is in the stated zone.
func stampIn(line string, now time.Time, stated zone) (s stamp, found bool) {
	if !strings.Contains(line, ":") {
		return s, false
	}
	for _, pattern := range []*regexp.Regexp{isoStamp, mailStamp, usStamp, syslogStamp} {
		g, rest := groups(pattern, line)
		if g == nil {
			continue
		}
		month, day := monthOf(g["month"]), number(g["day"])
		in := func(year int) time.Time { return time.Date(year, month, day, 0, 0, 0, 0, time.UTC).Add(timeOfDay(g)) }
		at := in(number(g["year"]))
		if g["year"] == "" {
			latest := now.UTC().Truncate(24*time.Hour).AddDate(0, 0, when.NearDays+1).Add(-time.Second)
			if at = in(latest.Year()); at.After(latest) {
				at = in(latest.Year() - 1)
			}
		}
		if at.Month() != month || at.Day() != day || at.Minute() != number(g["minute"]) {
			return stamp{}, false
		}
		length, z := afterClock(g, cmp.Or(g["zone"], rest))
		z = cmp.Or(z, stated)
		return stamp{first: at.Add(-z.offset), last: at.Add(length - z.offset), zoned: z.known}, true
	}
	return stamp{}, false
}

// afterClock reads the end of a range and the zone, which may follow a time of day.
func afterClock(begin map[string]string, rest string) (length time.Duration, z zone) {
	z = zoneAt(rest)
	end, rest := groups(rangeEnd, rest)
	mayBeOffset := z.known && end["second"] == ""
	const day = 24 * time.Hour
	length = (timeOfDay(end) - timeOfDay(begin) + day) % day
	next := zoneAt(rest)
	otherZone := next.written && next != z && length < day/2 // 10:00:00-10:15 UTC is a range, but 02:00:00-07:00 PDT is not
	if end == nil || mayBeOffset && begin["second"] != "" && !otherZone {
		return 0, z
	}
	next.written = next.written || mayBeOffset // 09:00-10:00 is a range or a time in Hawaii; an unknown zone covers both
	return length, next
}

// earliestDateIn returns the earliest day that a date in a text can mean; zero if it has no date.
func earliestDateIn(text string, now time.Time) (earliest time.Time) {
	for _, m := range anyDate.FindAllStringSubmatch(text, -1) {
		for _, date := range [][3]string{{m[1], m[2], m[3]}, {m[6], m[4], m[5]}, {m[6], m[5], m[4]}} {
			month, day := monthOf(date[1]), number(date[2])
			if month <= time.December && day >= 1 && day <= 31 { // a month in another language counts as January
				earliest = earlier(earliest, time.Date(number(date[0]), max(month, time.January), day, 0, 0, 0, 0, time.UTC))
			}
		}
	}
	for _, m := range dayWithoutYear.FindAllStringSubmatch(anyDate.ReplaceAllString(text, ""), -1) {
		if s, found := stampIn(m[1]+m[4]+" "+m[2]+m[3]+" 00:00", now, zone{}); found {
			earliest = earlier(earliest, s.first)
		}
	}
	return earliest
}

// earlier returns the earlier of two times. A zero time counts as missing.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
