package parse

import (
	"regexp"
	"strconv"
	"time"

	"github.com/palisade/palisade/internal/util/when"
)

// zone is what a report says about the zone of a time.
type zone struct {
	offset  time.Duration
	written bool // the report names a zone, which may be ambiguous
	known   bool
}

var (
	zoneOffset = regexp.MustCompile(`^ *\(?(?:(?i:UTC|GMT) ?([+-]) ?(\d\d?)|([+-])(\d\d))(?::?(\d\d))?\b`)
	zoneName   = regexp.MustCompile(`^ *[(\[]?(Z|(?i:UTC|GMT)|MSK|MES?Z|[A-Z]{1,4}T|(?i:local))\b`)
	// zoneLabel precedes the zone in "Local timezone is +0100", "all times are in UTC" and "Time (UTC)".
	zoneLabel = regexp.MustCompile(`(?i)(?:time ?zone|zeitzone|\b(?:time(?:stamp)?|date|log)s?|\bzeit\w*|seen)[ :=_]*(?:(?:is|are|in) )*`)
	// longZoneLabel precedes it in "Time range (UTC)" and "timestamps (first column) are UTC".
	longZoneLabel = regexp.MustCompile(`(?i)\b(?:time(?:stamp)?|date)s? (?:range[ :]*|\([^()\n]{1,40}\) (?:is|are) )(?:in )?`)
)

func number(digits string) int {
	n, _ := strconv.Atoi(digits) // 0 if it is missing
	return n
}

// zoneAt reads the zone at the beginning of s.
func zoneAt(s string) zone {
	s = s[:min(len(s), 32)]
	if m := zoneOffset.FindStringSubmatch(s); m != nil {
		hours, minutes := number(m[2]+m[4]), number(m[5])
		if hours > 14 || minutes > 45 || minutes%15 != 0 {
			return zone{written: true}
		}
		offset := time.Duration(hours*60+minutes) * time.Minute
		if m[1]+m[3] == "-" {
			offset = -offset
		}
		return zone{offset: offset, written: true, known: true}
	}
	m := zoneName.FindStringSubmatch(s)
	if m == nil || m[1] == "GET" || m[1] == "POST" {
		return zone{}
	}
	offset, known := when.ZoneOffset(m[1])
	return zone{offset: offset, written: true, known: known}
}

// zoneStatedIn returns the zone that a text names for its times. It is unknown if the text names several.
func zoneStatedIn(text string) (stated zone) {
	for _, at := range append(zoneLabel.FindAllStringIndex(text, -1), longZoneLabel.FindAllStringIndex(text, -1)...) {
		z := zoneAt(text[at[1]:])
		if !z.written {
			continue
		}
		if stated.written && z != stated {
			return zone{written: true}
		}
		stated = z
	}
	return stated
}
