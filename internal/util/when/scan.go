package when

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// part is a bit set of the parts of a time. A text may have each part once, in any order.
type part uint

const (
	hasDate part = 1 << iota // day and month
	hasYear
	hasDayOffset // today, tomorrow
	hasWeekday
	hasDirection // next, last
	hasClock
	hasOffset
	hasZoneName
	filler // a word without meaning, which may repeat
)

// fields is what a text says, before missing parts are filled in.
type fields struct {
	parts            part
	year, month, day int
	dayOffset        int
	weekday          time.Weekday
	direction        Direction
	clock            time.Duration // as a wall clock shows it
	precision        time.Duration
	offset           time.Duration
	zoneName         string
}

func (f *fields) has(p part) bool { return f.parts&p != 0 }

var (
	isoDate     = regexp.MustCompile(`(?i)^(\d{4})[-/.](\d\d?)[-/.](\d\d?)(?:t|\b)`)
	dottedDate  = regexp.MustCompile(`^(\d\d?)\.(\d\d?)\.(\d{4})\b`)
	slashedDate = regexp.MustCompile(`^\d\d?(?:/\d\d?|-\d\d?-\d+)\b`)
	dayAndMonth = regexp.MustCompile(`(?i)^(\d\d?)(?:st|nd|rd|th)?(?: of)?[ /-]?(\pL+)\.?(?:[/-](\d{4})\b:?)?`)
	monthAndDay = regexp.MustCompile(`(?i)^(\pL+)\.? (\d\d?)(?:st|nd|rd|th)?\b`)
	yearAlone   = regexp.MustCompile(`^(?:19|20|21)\d\d\b`)
	timeOfDay   = regexp.MustCompile(`(?i)^(\d+)(?::(\d+)(?::(\d+)(?:[.,](\d+))?)?)?(?: ?([ap])\.?m\b\.?)?`)
	utcOffset   = regexp.MustCompile(`(?i)^(?:(?:utc|gmt) ?)?([+-])(\d\d?)(?::?(\d\d))?\b`)
	zoneID      = regexp.MustCompile(`^[A-Za-z]+(?:/[\w+-]+)+`)
	plainWord   = regexp.MustCompile(`^(\pL+)\.?`)
	// clockRange matches 09:00-10:00, which must not be taken for nine o'clock in Hawaii.
	clockRange = regexp.MustCompile(`(?:^| )\d\d?:\d\d-\d\d?(?::\d\d)?\b`)
)

// scan splits a text into its parts.
func scan(text string) (*fields, *Error) {
	const separators = " ,()[]"
	if clockRange.MatchString(text) {
		return nil, refuse(Unreadable, "it may be a range; give one time, and write an offset as -0500")
	}
	f := &fields{}
	for rest := strings.TrimLeft(text, separators); rest != ""; {
		found, length := f.readPart(rest)
		switch {
		case found == 0 && slashedDate.MatchString(rest):
			return nil, refuse(AmbiguousDate, `the day or the month may come first; write "2027-01-05" or "5 Jan 2027"`)
		case found == 0 && rest == text:
			return nil, refuse(Unreadable, examples)
		case found == 0 || f.has(found&^filler):
			return nil, refuse(Unreadable, "%q was not understood; %s", rest, examples)
		}
		f.parts |= found
		rest = strings.TrimLeft(rest[length:], separators)
	}
	if !f.complete() {
		return nil, refuse(Unreadable, examples)
	}
	return f, nil
}

// complete reports whether the parts make up one time.
func (f *fields) complete() bool {
	switch {
	case f.has(hasDate):
		return !f.has(hasDayOffset | hasDirection)
	case f.has(hasYear):
		return false
	case f.has(hasDirection):
		return f.has(hasWeekday) && !f.has(hasDayOffset)
	}
	return f.has(hasDayOffset | hasWeekday | hasClock)
}

// readPart reads the part at the beginning of s, and returns its length in bytes. It returns no part if it can't read one.
func (f *fields) readPart(s string) (found part, length int) {
	for _, read := range []func(string) (part, int){f.readDate, f.readClock, f.readZone, f.readWord} {
		if found, length = read(s); found != 0 {
			break
		}
	}
	return found, length
}

func (f *fields) readDate(s string) (part, int) {
	if m := isoDate.FindStringSubmatch(s); m != nil {
		f.year, f.month, f.day = number(m[1]), number(m[2]), number(m[3])
		return hasDate | hasYear, len(m[0])
	}
	if m := dottedDate.FindStringSubmatch(s); m != nil {
		f.year, f.month, f.day = number(m[3]), number(m[2]), number(m[1])
		return hasDate | hasYear, len(m[0])
	}
	if m := dayAndMonth.FindStringSubmatch(s); m != nil && monthNumber(m[2]) > 0 {
		f.month, f.day = monthNumber(m[2]), number(m[1])
		if m[3] == "" {
			return hasDate, len(m[0])
		}
		f.year = number(m[3])
		return hasDate | hasYear, len(m[0])
	}
	if m := monthAndDay.FindStringSubmatch(s); m != nil && monthNumber(m[1]) > 0 {
		f.month, f.day = monthNumber(m[1]), number(m[2])
		return hasDate, len(m[0])
	}
	if year := yearAlone.FindString(s); year != "" {
		f.year = number(year)
		return hasYear, len(year)
	}
	return 0, 0
}

func (f *fields) readClock(s string) (part, int) {
	m := timeOfDay.FindStringSubmatch(s)
	if m == nil {
		return 0, 0
	}
	hour, minute, second, half := number(m[1]), m[2], m[3], strings.ToLower(m[5])
	valid := func(digits string) bool { return digits == "" || len(digits) == 2 && number(digits) < 60 }
	switch {
	case hour > 23, !valid(minute), !valid(second), half == "" && minute == "", half != "" && (hour < 1 || hour > 12):
		return 0, 0
	case half == "a":
		hour %= 12
	case half == "p":
		hour = hour%12 + 12
	}
	nanoseconds := number((m[4] + "000000000")[:9])
	f.clock = time.Duration(hour*3600+number(minute)*60+number(second))*time.Second + time.Duration(nanoseconds)
	switch {
	case minute == "":
		f.precision = time.Hour
	case second == "":
		f.precision = time.Minute
	}
	return hasClock, len(m[0])
}

func (f *fields) readZone(s string) (part, int) {
	if id := zoneID.FindString(s); id != "" {
		f.zoneName = id
		return hasZoneName, len(id)
	}
	m := utcOffset.FindStringSubmatch(s)
	if m == nil || number(m[2]) > 14 || number(m[3]) > 59 {
		return 0, 0
	}
	if strings.HasPrefix(s, m[1]) && !f.has(hasClock) { // in "tomorrow +2", the number need not be an offset
		return 0, 0
	}
	f.offset = time.Duration(number(m[2])*60+number(m[3])) * time.Minute
	if m[1] == "-" {
		f.offset = -f.offset
	}
	return hasOffset, len(m[0])
}

func (f *fields) readWord(s string) (part, int) {
	m := plainWord.FindStringSubmatch(s)
	if m == nil {
		return 0, 0
	}
	word, length := strings.ToLower(m[1]), len(m[0])
	switch word {
	case "at", "on", "в", "во", "г":
		return filler, length
	case "noon", "полдень":
		f.clock, f.precision = 12*time.Hour, time.Hour
		return hasClock, length
	case "next":
		f.direction = Future
		return hasDirection, length
	case "last":
		f.direction = Past
		return hasDirection, length
	}
	if i := indexOf(word, "позавчера", "yesterday вчера", "today сегодня", "tomorrow завтра", "послезавтра"); i >= 0 {
		f.dayOffset = i - 2
		return hasDayOffset, length
	}
	if i := weekdayNumber(word); i >= 0 {
		f.weekday = time.Weekday(i)
		return hasWeekday, length
	}
	if _, known := ZoneOffset(word); known || zoneAbbreviation.MatchString(m[1]) {
		f.zoneName = strings.ToUpper(word)
		return hasZoneName, length
	}
	return 0, 0
}

// weekdayNumber returns 0 for Sunday, and -1 if the word is not a weekday.
func weekdayNumber(word string) int {
	return indexOf(word, "sunday sun воскресенье вос вс", "monday mon понедельник пон пн", "tuesday tue tues вторник вто вт",
		"wednesday wed среда среду сре ср", "thursday thu thur thurs четверг чет чт", "friday fri пятница пятницу пят пт",
		"saturday sat суббота субботу суб сб")
}

// monthNumber returns 1 for January, and 0 if the word is not a month.
func monthNumber(word string) int {
	return 1 + indexOf(strings.ToLower(word), "january jan января янв", "february feb февраля фев февр", "march mar марта мар",
		"april apr апреля апр", "may мая", "june jun июня июн", "july jul июля июл", "august aug августа авг",
		"september sep sept сентября сен сент", "october oct октября окт", "november nov ноября ноя нояб", "december dec декабря дек")
}

// indexOf returns the index of the list of synonyms that contains a word, or -1.
func indexOf(word string, synonyms ...string) int {
	return slices.IndexFunc(synonyms, func(list string) bool { return slices.Contains(strings.Fields(list), word) })
}

func number(digits string) int {
	n, _ := strconv.Atoi(digits) // 0 if the digits are missing, and the largest int if there are too many
	return n
}
