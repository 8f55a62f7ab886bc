package parse

import (
	"cmp"
	"regexp"
	"strings"
	"time"

	"github.com/emersion/go-message/textproto"
)

// readARF reads the fields of RFC 5965. What they lack comes from the header of the enclosed mail, which may be nil, and from the
// addresses in the reporter's own text.
func readARF(fields, enclosed *textproto.Header, inText []Mention) Report {
	r := Report{Format: ARF, Kind: kindNamed(fields.Get("Feedback-Type")), kindInField: true, Pages: fields.Values("Reported-URI")}
	r.spamSubject = subjectOf(enclosed)
	origin, received := originOf(enclosed)
	sources := inText
	if named := addressesIn(fields.Get("Source-IP")); len(named) == 1 {
		sources = []Mention{{Address: named[0], InField: true}}
	} else if received {
		sources = append(sources, origin)
	}
	s, timed := stampIn(cmp.Or(fields.Get("Arrival-Date"), fields.Get("Received-Date")), time.Time{}, zone{})
	for _, m := range sources {
		m.Ambiguous = received && m.Address != origin.Address && !m.InField && !m.source
		switch {
		case timed && (s.zoned || origin.First.IsZero()):
			m.First, m.Last, m.NoZone = s.first, s.last, !s.zoned
		case !origin.First.IsZero():
			m.First, m.Last, m.NoZone = origin.First, origin.Last, origin.NoZone
		}
		r.merge(m)
	}
	return r
}

// addOrigin adds the origin of an enclosed mail to the mentions of a plain report.
func (r *Report) addOrigin(enclosed *textproto.Header) {
	origin, found := originOf(enclosed)
	if !found {
		return
	}
	if m := r.merge(origin); m != nil && !origin.First.IsZero() {
		m.First, m.Last, m.NoZone = origin.First, origin.Last, origin.NoZone
	}
}

// siblings reports whether two hosts are in the same domain.
func siblings(a, b string) bool {
	_, a, _ = strings.Cut(a, ".")
	_, b, _ = strings.Cut(b, ".")
	return strings.Contains(a, ".") && strings.EqualFold(a, b)
}

var (
	fromClause = regexp.MustCompile(`(?is)^\s*from\s+(\S+)(.*?)\sby\s+([\w.-]*)`)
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
		m.Address, m.Doubtful = seen[0], siblings(match[1], match[3]) // it may be another server of the reporter
		if s, timed := stampIn(line[strings.LastIndex(line, ";")+1:], time.Time{}, zone{}); timed {
			m.add(s)
		}
		return m, true
	}
	return m, false
}
