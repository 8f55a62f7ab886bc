package report

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/internal/state/incident"
)

const (
	// share is the part of the VM's ceiling below which connections confirm nothing, such as a few logins of the VM's own admin.
	share = 0.1
	// unusual is how many times the rate of its busiest minute a VM must reach, and unusualIfReported the same after independent reports.
	unusual, unusualIfReported = 3, 1.5
	// unnoticed is how long abuse may go on before the time that a report names. These days do not count as normal.
	unnoticed = 2 * usage.DayLength
	// wholeDay is how much of a day must have been counted to know what the VM does on that day of the week.
	wholeDay = 20 * time.Hour
)

// baseline is what a count is compared with. The fields are those of incident.Case.
type baseline struct {
	Normal    float64
	PastDays  int
	Reporters int
}

func baselineOf(c *incident.Case) baseline { return baseline{c.Normal, c.PastDays, c.Reporters} }

// lowestLevel returns the count in a window below which nothing is confirmed. The ceiling is in connections a second.
func lowestLevel(ceiling float64) float64 {
	return math.Ceil(math.Round(ceiling*window.Seconds()) / (1 / share))
}

// level returns the count in a window that confirms a report, ends a trial and keeps a case open; 0 if the ceiling is switched off.
func (b baseline) level(ceiling float64) float64 {
	switch {
	case b.PastDays == 0 || ceiling == 0:
		return math.Round(ceiling * window.Seconds())
	case b.Reporters > 0:
		return max(lowestLevel(ceiling), unusualIfReported*b.Normal)
	}
	return max(lowestLevel(ceiling), unusual*b.Normal)
}

func (b baseline) text() string {
	return fmt.Sprintf("up to %.0f were normal for this VM on %d earlier days", b.Normal, b.PastDays)
}

// normalOf returns what was normal for a VM between two times, without the days of its confirmed cases. There is no normal until each day
// of the week is known, because the missing one may be the day of a newsletter.
func normalOf(answers []usage.Activity, from, to time.Time, abuse []incident.Incident) baseline {
	var b baseline
	countedOn := map[time.Time]time.Duration{} // several nodes have a part of the day of a migration
	for _, a := range answers {
		for _, d := range a.Days {
			end := d.Begin.Add(usage.DayLength)
			abused := slices.ContainsFunc(abuse, func(c incident.Incident) bool {
				return end.After(earlier(c.Case.From, c.Began).Add(-unnoticed)) && (c.Ended == nil || d.Begin.Before(*c.Ended))
			})
			if !abused && !d.Begin.Before(from) && !end.After(to) {
				countedOn[d.Begin.Round(usage.DayLength).UTC()] += d.Counted
				b.Normal = max(b.Normal, d.Peak*window.Minutes())
			}
		}
	}
	weekdays := map[time.Weekday]bool{}
	for day, length := range countedOn {
		if length >= wholeDay {
			weekdays[day.Weekday()] = true
		}
	}
	if len(weekdays) < 7 {
		return baseline{}
	}
	b.PastDays = len(countedOn)
	return b
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
