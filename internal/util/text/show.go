package text

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
)

// OneLine makes text from elsewhere safe to show in a terminal, a log or a message. Line breaks and tabs become spaces. Other control
// characters, and those that hide or reorder their neighbours, become the given rune, or are left out if that is negative.
func OneLine(s string, instead rune) string {
	const nonJoiner, joiner = '\u200c', '\u200d' // parts of Persian words and of emoji
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\n' || r == '\t' || unicode.In(r, unicode.Zl, unicode.Zp):
			return ' '
		case r == unicode.ReplacementChar || unicode.IsControl(r) || unicode.Is(unicode.Cf, r) && r != nonJoiner && r != joiner:
			return instead
		}
		return r
	}, s)
}

// FirstFew joins at most limit texts of a list, and says how many more there are: "a, b, and 3 more".
func FirstFew(list []string, limit int, separator string) string {
	if more := len(list) - limit; more > 0 {
		list = append(slices.Clip(list[:limit]), fmt.Sprintf("and %d more", more))
	}
	return strings.Join(list, separator)
}

// TimeLayout is the one form in which commands show times.
const TimeLayout = "2006-01-02 15:04:05Z07:00"

// Time writes a time for people: in the zone of this machine, with its offset.
func Time(t time.Time) string { return t.Local().Format(TimeLayout) }
