package response

import (
	"errors"
	"fmt"
	"strings"

	"github.com/palisade/palisade/httpapi/wire"
)

// parseStep reads a step as people type it: "limit 10mbit out", "+5m drop", "ports tcp/25,tcp/465 out public".
func parseStep(text string) (s StepRequest, err error) {
	words := strings.Fields(text)
	take := func(when func(string) bool) string {
		if len(words) == 0 || !when(strings.ToLower(words[0])) {
			return ""
		}
		word := strings.ToLower(words[0])
		words = words[1:]
		return word
	}
	direction := func(w string) bool { return w == "in" || w == "out" || w == "both" }
	whatever := func(string) bool { return true }
	s.After = strings.TrimPrefix(take(func(w string) bool { return strings.HasPrefix(w, "+") }), "+")
	if s.After != "" {
		if _, err := wire.ParseDuration(s.After); err != nil {
			return s, err
		}
	}
	switch s.Kind = take(whatever); s.Kind {
	case "limit":
		var rate wire.Rate
		rate, err = wire.ParseRate(take(whatever))
		s.Rate = &rate
	case "gate":
		if len(words) > 0 {
			var rate wire.Rate
			rate, err = wire.ParseRate(take(whatever))
			s.Rate = &rate
		}
	case "ports":
		s.Ports, err = parsePorts(take(whatever), "")
	case "redirect":
		s.RedirectTo = take(func(w string) bool { return !direction(w) })
	case kindSynProxy:
		if len(words) > 0 {
			s.Ports, err = parsePorts(take(whatever), "tcp/")
		}
	case "drop", "reject", kindSources, kindAbused:
	case "":
		err = errors.New("has no kind")
	default: // a feature's kind, or a mistake that the API will refuse. A parameter keeps its capital letters, because it can be a name.
		s.Parameter, words = strings.Join(words, " "), nil
	}
	public := func(w string) bool { return w == "public" }
	s.PublicOnly = take(public) != ""
	s.Direction = take(direction)
	s.PublicOnly = s.PublicOnly || take(public) != ""
	if err == nil && len(words) > 0 {
		err = fmt.Errorf("%q is too much", words[0])
	}
	if err != nil {
		return s, fmt.Errorf(`step %q: %w; a step looks like "limit 10mbit out", "ports tcp/25,tcp/465 out" or "+5m drop"`, text, err)
	}
	return s, nil
}

// parsePorts reads "tcp/443,udp/53". With a protocol, such as "tcp/", it also reads "443,8443".
func parsePorts(text, protocol string) (ports []wire.Port, err error) {
	for one := range strings.SplitSeq(text, ",") {
		port, perr := wire.ParsePort(protocol + strings.TrimPrefix(one, protocol))
		err = errors.Join(err, perr)
		ports = append(ports, port)
	}
	return ports, err
}

// String returns the step in the form that parseStep reads.
func (s *StepRequest) String() string {
	var words []string
	if s.After != "" {
		words = append(words, "+"+s.After)
	}
	words = append(words, s.Kind)
	if s.Rate != nil {
		words = append(words, s.Rate.String())
	}
	var ports []string
	for _, p := range s.Ports {
		ports = append(ports, p.String())
	}
	for _, w := range []string{strings.Join(ports, ","), s.RedirectTo, s.Direction, s.Parameter} {
		if w != "" {
			words = append(words, w)
		}
	}
	if s.PublicOnly {
		words = append(words, "public")
	}
	return strings.Join(words, " ")
}
