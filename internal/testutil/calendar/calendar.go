// Package calendar keeps the tests of monthly figures independent of the date on which they run.
package calendar

import (
	"strconv"
	"time"
)

// NextMonth returns the start of the month after t, in UTC.
func NextMonth(t time.Time) time.Time {
	t = t.UTC()
	return time.Date(t.Year(), t.Month()+1, 1, 0, 0, 0, 0, time.UTC)
}

// BillingDay returns a value for a quota's --day with which no period ends in the next weeks.
func BillingDay() string { return strconv.Itoa(time.Now().UTC().Day()) }

// AvoidMonthEnd sleeps until the next month if it starts soon. It is for tests of calendar months that can't set the clocks of their
// programs. The margin is several times what the longest of them takes on a saturated machine.
func AvoidMonthEnd() {
	if left := time.Until(NextMonth(time.Now())); left < 15*time.Minute {
		time.Sleep(left)
	}
}
