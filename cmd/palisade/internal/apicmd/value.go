package apicmd

import (
	"fmt"
	"time"

	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/when"
)

// moment is a time on the command line: relative to now, or absolute.
type moment = when.FutureFlag

// lastMoment is the end of an exemption. The name of a day includes that day.
type lastMoment = when.ThroughFlag

// span is a duration on the command line, in the form in which it is sent.
type span string

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *span) UnmarshalText(b []byte) error {
	if _, err := wire.ParseDuration(string(b)); err != nil {
		return err
	}
	*d = span(when.Canonical(string(b)))
	return nil
}

func (d span) duration() time.Duration {
	out, _ := wire.ParseDuration(string(d)) // UnmarshalText has checked the text
	return out
}

// plainSpan shows a duration of the API as people write it: "14d", not "336h0m0s".
func plainSpan(text string) string {
	d, err := wire.ParseDuration(text)
	const day = 24 * time.Hour
	switch {
	case err != nil:
		return text
	case d%day == 0:
		return fmt.Sprintf("%dd", d/day)
	case d%time.Hour == 0:
		return fmt.Sprintf("%dh", d/time.Hour)
	case d%time.Minute == 0:
		return fmt.Sprintf("%dm", d/time.Minute)
	}
	return text
}

// rate is a limit of bits or packets per second.
type rate wire.Rate

func (r *rate) given() bool { return *r != rate{} }

// UnmarshalText implements encoding.TextUnmarshaler.
func (r *rate) UnmarshalText(b []byte) error {
	v, err := wire.ParseRate(string(b))
	*r = rate(v)
	return err
}

// port is a protocol and its ports.
type port wire.Port

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *port) UnmarshalText(b []byte) error {
	v, err := wire.ParsePort(string(b))
	*p = port(v)
	return err
}
