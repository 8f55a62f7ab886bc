package parse

import (
	"regexp"
	"strconv"
	"strings"
	"time"
)

// stamp is a time in a report.
type stamp struct {
	at    time.Time
	zoned bool // else it is given as if it were UTC
}

// Names of zones other than UTC count as no zone: CST is in America and in China, and programs write PST in summer, too.
const (
	zonePattern  = `(?:\s?(?:UTC|GMT)?(?P<offset>[+-]\d\d:?\d\d)\b|\s?(?P<utc>Z|UTC?|GMT)(?:$|[^\w+-]))?`
	clockPattern = `(?P<hour>\d\d?):(?P<minute>\d\d)(?::(?P<second>\d\d)(?:[.,]\d+)?)?`
	monthPattern = `(?P<month>Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)`
)

// Dates that have only numbers are read only with the year first, because 03/04 can be in March or in April.
var (
	isoStamp    = regexp.MustCompile(`\b(?P<year>\d{4})[-/](?P<month>\d\d)[-/](?P<day>\d\d)[T ]+` + clockPattern + zonePattern)
	mailStamp   = regexp.MustCompile(`\b(?P<day>\d\d?)[ /-]` + monthPattern + `[ /-](?P<year>\d{4})[ :]+` + clockPattern + zonePattern)
	syslogStamp = regexp.MustCompile(`\b` + monthPattern + ` +(?P<day>\d\d?) ` + clockPattern + `(?: (?P<year>20\d\d)\b)?` + zonePattern)
	// statedZone finds sentences such as "Local timezone is +0100" and "all times are in UTC".
	statedZone = regexp.MustCompile(`(?i)(?:time ?zone|times?(?:tamps)? (?:is|are))[ :=]*(?:is |in )?\(?` + zonePattern)
)

// groups returns the named groups of the first match, nil if there is none.
func groups(pattern *regexp.Regexp, s string) map[string]string {
	match := pattern.FindStringSubmatch(s)
	if match == nil {
		return nil
	}
	named := map[string]string{}
	for i, name := range pattern.SubexpNames() {
		named[name] = match[i]
	}
	if rest := s[strings.Index(s, match[0])+len(match[0]):]; twelveHours.MatchString(rest) {
		return nil
	}
	return named
}

var twelveHours = regexp.MustCompile(`(?i)^ ?[ap]\.?m\b`)

// offsetOf returns the offset of the zone that a match of zonePattern has.
func offsetOf(g map[string]string) (offset time.Duration, known bool) {
	if g["offset"] == "" {
		return 0, g["utc"] != ""
	}
	t, err := time.Parse("-0700", strings.ReplaceAll(g["offset"], ":", ""))
	_, seconds := t.Zone()
	return time.Duration(seconds) * time.Second, err == nil
}

// stampIn returns the first time in a line. One without a year is the last such time before now, give or take a day.
func stampIn(line string, now time.Time) (s stamp, found bool) {
	for _, pattern := range []*regexp.Regexp{isoStamp, mailStamp, syslogStamp} {
		g := groups(pattern, line)
		if g == nil {
			continue
		}
		number := func(name string) int { n, _ := strconv.Atoi(g[name]); return n } // 0 if it is missing
		month := time.Month(number("month"))
		if named, err := time.Parse("Jan", g["month"]); err == nil {
			month = named.Month()
		}
		in := func(year int) time.Time {
			return time.Date(year, month, number("day"), number("hour"), number("minute"), number("second"), 0, time.UTC)
		}
		if s.at = in(number("year")); g["year"] == "" {
			latest := now.AddDate(0, 0, 1)
			if s.at = in(latest.Year()); s.at.After(latest) {
				s.at = in(latest.Year() - 1)
			}
		}
		if s.at.Month() != month || s.at.Day() != number("day") || s.at.Minute() != number("minute") {
			return stamp{}, false
		}
		offset, zoned := offsetOf(g)
		return stamp{s.at.Add(-offset), zoned}, true
	}
	return stamp{}, false
}

// zoneStatedIn returns the zone that a text names for its times, unless it names none or several.
func zoneStatedIn(text string) (offset time.Duration, stated bool) {
	for line := range strings.Lines(text) {
		one, known := offsetOf(groups(statedZone, line))
		if known && stated && one != offset {
			return 0, false
		}
		if known {
			offset, stated = one, true
		}
	}
	return offset, stated
}
