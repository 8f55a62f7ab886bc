package vms

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"time"

	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/internal/lookup"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/when"
)

type parseTimeInput struct {
	Text    string `query:"text" required:"true" minLength:"1" maxLength:"255" example:"friday 9am" doc:"A time or a duration, in English or Russian"`
	Zone    string `query:"zone" maxLength:"64" example:"Europe/Berlin" doc:"Zone of a time that names none; UTC by default"`
	Past    bool   `query:"past" doc:"true: friday is the last Friday, and 2h is two hours ago"`
	Through bool   `query:"through" doc:"true: friday or tomorrow means the end of that day, as for an exemption"`
}

// parseTime answers GET /v1/time.
func (s *Resource) parseTime(_ context.Context, in *parseTimeInput) (*api.BodyOutput[wire.ParsedTime], error) {
	direction := when.Future
	switch {
	case in.Past && in.Through:
		return nil, api.RefuseField("query.through", true, "is for a time in the future; leave out past")
	case in.Past:
		direction = when.Past
	case in.Through:
		direction = when.Through
	}
	return &api.BodyOutput[wire.ParsedTime]{Body: s.parsedTime(in.Text, in.Zone, direction)}, nil
}

func (s *Resource) parsedTime(text, zoneName string, direction when.Direction) wire.ParsedTime {
	zone, err := time.LoadLocation(zoneName)
	zoneKnown := err == nil && zoneName != "Local"
	if !zoneKnown { // a browser may know newer zones than this build; times that need no zone must still work
		zone = time.UTC
	}
	r, err := when.Parse(text, s.Clock().In(zone), direction)
	var refusal *when.Error
	switch {
	case errors.As(err, &refusal):
		return wire.ParsedTime{Problem: string(refusal.Problem), Detail: refusal.Error()}
	case !zoneKnown && !r.Zoned:
		return wire.ParsedTime{Problem: string(when.UnknownZone), Detail: "the request's zone is unknown; add UTC or an offset to the time"}
	}
	out := wire.ParsedTime{At: r.Time.UTC(), Zoned: r.Zoned}
	if r.Precision > 0 {
		out.Until = out.At.Add(r.Precision)
	}
	if out.At.Year() > 9999 || out.Until.Year() > 9999 { // RFC 3339 ends there
		return wire.ParsedTime{Problem: string(when.NoSuchDate), Detail: "the time is too far ahead"}
	}
	if r.Duration > 0 {
		out.Duration, out.Seconds = when.Canonical(strings.TrimPrefix(strings.TrimSpace(text), "+")), r.Duration.Seconds()
	}
	return out
}

var (
	urlScheme  = regexp.MustCompile(`\w+://\[?$`)
	fieldName  = regexp.MustCompile(`^\w+=$`)
	portSuffix = regexp.MustCompile(`^\]?(?::| port )\d+\b`)
	// accessLogStamp matches what follows the client's address in the access logs of Apache and nginx.
	accessLogStamp = regexp.MustCompile(`^ \S+ \S+ \[([^\]]+)\](?: "|$)`)
)

// addressAt reads a query that has one address and other text, and returns nil for other queries. All of the other text must be a time.
// If it were dropped, the search would name today's owner of the address, who may be another customer.
func (s *Resource) addressAt(query, zone string) *wire.AddressAt {
	if lookup.Prefix(lookup.Text(query)).IsValid() {
		return nil
	}
	query = plainText(query)
	var found *wire.AddressAt
	for _, at := range addresses.FindAllStringIndex(query, -1) {
		m := readAddress(query[at[0]:at[1]])
		if !m.prefix.IsValid() {
			continue
		}
		if found != nil {
			return nil
		}
		before, after := query[:at[0]], portSuffix.ReplaceAllString(query[at[1]:], "")
		if scheme := urlScheme.FindString(before); scheme != "" {
			before = strings.TrimSuffix(before, scheme)
			_, after, _ = strings.Cut(after, " ")
		}
		if stamp := accessLogStamp.FindStringSubmatch(after); stamp != nil {
			after = stamp[1]
		}
		const punctuation = " \t\n,;:.@|\"'<>()[]"
		text := strings.Trim(before, punctuation) + " " + strings.Trim(after, punctuation)
		found = &wire.AddressAt{Address: api.PrefixText(m.prefix), Text: strings.TrimSpace(text)}
	}
	if found == nil || found.Text == "" || fieldName.MatchString(found.Text) {
		return nil
	}
	found.Time = s.parsedTime(found.Text, zone, when.Past)
	return found
}
