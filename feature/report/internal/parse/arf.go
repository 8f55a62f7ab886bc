package parse

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/emersion/go-message/textproto"
)

// readARF reads the fields of RFC 5965. What they lack comes from the header of the enclosed mail, which may be nil.
func readARF(fields, enclosed *textproto.Header) Report {
	r := Report{Format: ARF, Kind: kindNamed(strings.ToLower(strings.TrimSpace(fields.Get("Feedback-Type"))))}
	origin, received := originOf(enclosed)
	m := Mention{Address: origin.Address}
	if named := addressesIn(fields.Get("Source-IP")); len(named) == 1 {
		m.Address = named[0]
	}
	s, timed := stampIn(cmp.Or(fields.Get("Arrival-Date"), fields.Get("Received-Date")), time.Time{})
	switch {
	case timed && s.zoned, timed && !received:
		m.add(s)
	case received:
		m.First, m.Last, m.NoZone = origin.First, origin.Last, origin.NoZone
	}
	if m.Address.IsValid() {
		r.Mentions = []Mention{m}
	}
	return r
}

// addOrigin adds the origin of an enclosed mail to the mentions of a plain report.
func (r *Report) addOrigin(enclosed *textproto.Header) {
	origin, found := originOf(enclosed)
	if !found {
		return
	}
	r.Mentions = slices.DeleteFunc(r.Mentions, func(m Mention) bool { return m.Address == origin.Address })
	r.Mentions = append(r.Mentions, origin)
}

var (
	fromClause = regexp.MustCompile(`(?is)^\s*from\s+(\S+)(.*?)\sby\s`)
	// greeting finds the name that the sender has given for itself, which can be any address.
	greeting = regexp.MustCompile(`(?i)\((EHLO|HELO|LHLO) [^)]*\)|\bhelo=\S+`)
)

// originOf returns from where and when the reporter's server got a mail. That is in the first line Received with a public address. The
// sender can have written all lines below it.
func originOf(header *textproto.Header) (m Mention, found bool) {
	if header == nil {
		return m, false
	}
	for _, line := range header.Values("Received") {
		match := fromClause.FindStringSubmatch(line)
		if match == nil {
			continue
		}
		seen := addressesIn(greeting.ReplaceAllString(match[2], ""))
		if len(seen) == 0 && greeting.MatchString(match[2]) && strings.HasPrefix(match[1], "[") { // Exim: from [ADDRESS] (helo=NAME)
			seen = addressesIn(match[1])
		}
		switch {
		case len(seen) > 1, len(seen) == 0 && len(addressesIn(match[1]+match[2])) > 0: // it is not clear which one the server has seen
			return m, false
		case len(seen) == 0 || seen[0].IsPrivate(): // between the reporter's own servers
			continue
		}
		m.Address = seen[0]
		if s, timed := stampIn(line[strings.LastIndex(line, ";")+1:], time.Time{}); timed {
			m.add(s)
		}
		return m, true
	}
	return m, false
}
