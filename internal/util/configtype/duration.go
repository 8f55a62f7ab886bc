// Package configtype has types for values that people write, in the config file and elsewhere.
package configtype

import (
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"
)

// Duration is written with days, or as in Go: "90d", "2160h", "5s", "0".
type Duration struct{ time.Duration }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Duration) UnmarshalText(text []byte) (err error) {
	if d.Duration, err = time.ParseDuration(string(text)); err != nil { // also takes 0, which switches some things off
		d.Duration, err = ParseDuration(string(text))
	}
	return err
}

// MarshalText implements encoding.TextMarshaler.
func (d Duration) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// durationTerm matches a number and its unit. In "an hour" and "неделю" the number is 1.
var durationTerm = regexp.MustCompile(`^(?:([0-9.]+) *|(?i:an?) +)?([^0-9. ]+) *`)

// ParseDuration reads a positive duration in the syntax of Go, which it extends by days, weeks, years and by words in English and Russian:
// "90s", "1d12h", "1w", "2 days", "3 часа". Units may be capital letters, except M, because people may mean months or minutes by it.
func ParseDuration(s string) (time.Duration, error) {
	invalid := func() (time.Duration, error) {
		return 0, fmt.Errorf(`%q is not a duration: want for example "10m", "72h", "7d" or "2 weeks"`, s)
	}
	var total time.Duration
	for rest := strings.TrimSpace(s); rest != ""; {
		m := durationTerm.FindStringSubmatch(rest)
		if m == nil {
			return invalid()
		}
		count, word := m[1], m[2]
		if word == "M" {
			return 0, fmt.Errorf(`%q may mean minutes or months: want for example "30d" for a month, or "1m" for a minute`, s)
		}
		if count == "" && m[0] == strings.TrimSpace(s) && impliesOne(m[0]) {
			count = "1"
		}
		unit, factor := durationUnit(strings.ToLower(word))
		term, err := time.ParseDuration(count + unit)
		if err != nil || factor == 0 || int64(term) > (math.MaxInt64-int64(total))/factor {
			return invalid()
		}
		total += time.Duration(int64(term) * factor)
		rest = rest[len(m[0]):]
	}
	if total == 0 {
		return invalid()
	}
	return total, nil
}

// impliesOne reports whether a term without a number means one unit. A bare "d" or "days" does not: a script has lost its number.
func impliesOne(term string) bool {
	switch strings.ToLower(term) {
	case "a minute", "an hour", "a day", "a week", "a year", "минуту", "час", "день", "сутки", "неделя", "неделю", "год":
		return true
	}
	return false
}

// durationUnit returns a unit as a multiple of one that Go knows. The factor is 0 if the word is not a unit.
func durationUnit(word string) (unit string, factor int64) {
	switch word {
	case "ns", "us", "µs", "μs", "ms":
		return word, 1
	case "s", "sec", "secs", "second", "seconds", "с", "сек", "секунда", "секунду", "секунды", "секунд":
		return "s", 1
	case "m", "min", "mins", "minute", "minutes", "мин", "минута", "минуту", "минуты", "минут":
		return "m", 1
	case "h", "hr", "hrs", "hour", "hours", "ч", "час", "часа", "часов":
		return "h", 1
	case "d", "day", "days", "д", "дн", "день", "дня", "дней", "сутки", "суток":
		return "h", 24
	case "w", "week", "weeks", "нед", "неделя", "неделю", "недели", "недель":
		return "h", 7 * 24
	case "y", "year", "years", "год", "года", "лет":
		return "h", 365 * 24
	}
	return "", 0
}
