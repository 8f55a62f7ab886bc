package when

import "time"

// NearDays is how many days a date without a year may lie on the wrong side of today. Such a date was typed late, or comes from another
// time zone, so it must not move by a year.
const NearDays = 2

// resolve fills in the parts that the text leaves out.
func (f *fields) resolve(now time.Time, direction Direction) (Result, *Error) {
	zone, err := f.location(now.Location())
	if err != nil {
		return Result{}, err
	}
	wholeDay := direction == Through && !f.has(hasClock|hasDate)
	if wholeDay {
		f.clock = 24 * time.Hour // on a Friday, the end of "friday" is still ahead
	}
	if direction == Through {
		direction = Future
	}
	date, exists := f.date(now.In(zone), direction)
	switch {
	case !exists:
		return Result{}, refuse(NoSuchDate, "the calendar has no such day")
	case f.has(hasWeekday) && date.Weekday() != f.weekday:
		return Result{}, refuse(NoSuchDate, "%s is a %s", date.Format(time.DateOnly), date.Weekday())
	}
	zoned := f.has(hasOffset | hasZoneName)
	if wholeDay {
		return Result{Time: startOfDay(date.AddDate(0, 0, 1), zone), Zoned: zoned}, nil
	}
	if !f.has(hasClock) {
		start := startOfDay(date, zone)
		return Result{Time: start, Precision: startOfDay(date.AddDate(0, 0, 1), zone).Sub(start), Zoned: zoned}, nil
	}
	switch times := instants(date.Add(f.clock), zone); len(times) {
	case 0:
		return Result{}, refuse(ClockChange, "the clocks skip it when daylight saving time begins; choose another time, or add an offset")
	case 1:
		return Result{Time: times[0], Precision: f.precision, Zoned: zoned}, nil
	default:
		return Result{}, refuse(ClockChange, "it occurs twice when daylight saving time ends; add %s or %s",
			times[0].Format("-0700"), times[1].Format("-0700"))
	}
}

// date returns the day that the text means, as midnight in UTC. If several days fit, it is the nearest one in the direction, except
// as NearDays says.
func (f *fields) date(now time.Time, direction Direction) (date time.Time, exists bool) {
	today := time.Date(now.Year(), now.Month(), now.Day(), 0, 0, 0, 0, time.UTC)
	switch {
	case f.has(hasYear):
		date = time.Date(f.year, time.Month(f.month), f.day, 0, 0, 0, 0, time.UTC)
		return date, f.matches(date) && f.year > 1 // callers would take the zero time for a missing one
	case f.has(hasDayOffset):
		return today.AddDate(0, 0, f.dayOffset), true
	case f.has(hasDirection):
		direction = f.direction
	}
	laterToday := f.clock > time.Duration(now.Hour()*3600+now.Minute()*60+now.Second())*time.Second
	first := 1
	if laterToday == (direction == Future) && !f.has(hasDirection) {
		first = 0
	}
	if f.has(hasDate) {
		first = -NearDays
	}
	const longestGap = 8 * 366 // days between two 29 Februaries
	for days := first; days <= longestGap; days++ {
		if date = today.AddDate(0, 0, days*int(direction)); f.matches(date) {
			return date, true
		}
	}
	return time.Time{}, false
}

func (f *fields) matches(date time.Time) bool {
	if f.has(hasDate) {
		return int(date.Month()) == f.month && date.Day() == f.day
	}
	return !f.has(hasWeekday) || date.Weekday() == f.weekday
}
