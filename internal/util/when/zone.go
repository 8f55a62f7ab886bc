package when

import (
	"regexp"
	"strings"
	"time"
	_ "time/tzdata" // a node may have no time zones installed
)

var zoneAbbreviation = regexp.MustCompile(`^[A-Z]{1,4}T$`)

// ZoneOffset returns the offset from UTC for an abbreviation that has only one meaning. Most have several: CST is in America and in China,
// and programs write PST in summer.
func ZoneOffset(abbreviation string) (offset time.Duration, known bool) {
	hours, known := map[string]int{
		"Z": 0, "UT": 0, "UTC": 0, "GMT": 0, "CET": 1, "MEZ": 1, "CEST": 2, "MESZ": 2, "EET": 2, "EEST": 3, "MSK": 3, "МСК": 3, "HKT": 8,
		"SGT": 8, "JST": 9, "KST": 9, "EDT": -4, "MDT": -6, "PDT": -7,
	}[strings.ToUpper(abbreviation)]
	return time.Duration(hours) * time.Hour, known
}

// location returns the zone that the text names, or else local.
func (f *fields) location(local *time.Location) (*time.Location, *Error) {
	offset, known := ZoneOffset(f.zoneName)
	isID := strings.Contains(f.zoneName, "/")
	switch {
	case f.has(hasOffset) && (isID || known && offset != f.offset):
		return nil, refuse(UnknownZone, "it names two time zones; give one")
	case f.has(hasOffset): // also "-0800 (PST)" in a mail header
		return time.FixedZone("", int(f.offset.Seconds())), nil
	case known:
		return time.FixedZone(f.zoneName, int(offset.Seconds())), nil
	case !f.has(hasZoneName):
		return local, nil
	case isID:
		if zone, err := time.LoadLocation(f.zoneName); err == nil {
			return zone, nil
		}
	}
	return nil, refuse(UnknownZone, "the zone %s is unknown or ambiguous; write UTC, -0500 or America/New_York, for example", f.zoneName)
}

// instants returns the times at which the clocks of a zone show wall, which is given as if it were UTC. There is none in the hour that
// daylight saving time skips, and there are two in the hour that it repeats.
func instants(wall time.Time, zone *time.Location) (times []time.Time) {
	for _, days := range []int{-1, 1} {
		_, offset := wall.AddDate(0, 0, days).In(zone).Zone()
		t := wall.Add(-time.Duration(offset) * time.Second).In(zone)
		if _, actual := t.Zone(); actual == offset && (times == nil || !t.Equal(times[0])) {
			times = append(times, t)
		}
	}
	return times
}

// startOfDay returns the first moment of a date in a zone.
func startOfDay(date time.Time, zone *time.Location) time.Time {
	if times := instants(date, zone); times != nil {
		return times[0]
	}
	_, change := date.AddDate(0, 0, -1).In(zone).ZoneBounds() // some zones skip midnight when daylight saving time begins
	return change
}
