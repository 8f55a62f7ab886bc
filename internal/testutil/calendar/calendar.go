// Package calendar keeps the tests of monthly figures independent of the date on which they run.
package calendar

import "time"

// NextMonth returns the start of the month after t, in UTC.
func NextMonth(t time.Time) time.Time {
	t = t.UTC()
	return time.Date(t.Year(), t.Month()+1, 1, 0, 0, 0, 0, time.UTC)
}

// AvoidMonthEnd sleeps until the next month if it starts within d. It is for tests that can't set their clock.
func AvoidMonthEnd(d time.Duration) {
	if left := time.Until(NextMonth(time.Now())); left < d {
		time.Sleep(left)
	}
}
