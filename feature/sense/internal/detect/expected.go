package detect

import (
	"net/netip"
	"slices"
	"strings"
)

// Expected is traffic that a rule leaves out. Above the rate, all of it counts again.
type Expected struct {
	Remote netip.Prefix // invalid: any
	Rate   float64      // in the rule's unit; 0: any
}

// Covers reports whether a value is within the rate.
func (e Expected) Covers(value float64) bool { return e.Rate == 0 || value <= e.Rate }

// Part is the traffic of a VM with one remote prefix, or, if Remote is invalid, with all other addresses.
type Part struct {
	Remote netip.Prefix
	Moment
}

func (p *Part) within(remote netip.Prefix) bool {
	return remote.Bits() <= p.Remote.Bits() && remote.Contains(p.Remote.Addr())
}

func (m *Moment) hasPart(remote netip.Prefix) bool {
	for i := range m.Parts {
		if m.Parts[i].Remote == remote {
			return true
		}
	}
	return false
}

// sum adds up some of the moment's parts.
func (m *Moment) sum(include func(*Part) bool) *Moment {
	sum := &Moment{Whole: m.Whole}
	for i := range m.Parts {
		p := &m.Parts[i]
		if !include(p) {
			continue
		}
		sum.Second.In, sum.Second.Out = Plus(sum.Second.In, p.Second.In), Plus(sum.Second.Out, p.Second.Out)
		sum.Mail += p.Mail
		sum.Logins += p.Logins
		sum.Unanswered += p.Unanswered
	}
	return sum
}

// With returns the traffic with a remote prefix, or all of it if the prefix is invalid.
func (m *Moment) With(remote netip.Prefix) *Moment {
	if !remote.IsValid() {
		return m
	}
	return m.sum(func(p *Part) bool { return p.within(remote) })
}

// ExpectedRemotes returns the remote prefixes whose traffic is within its expected rate.
func (r *Rule) ExpectedRemotes(m *Moment) (remotes []netip.Prefix) {
	for _, e := range r.Expected {
		if !e.Remote.IsValid() || len(m.Parts) == 0 {
			continue
		}
		if e.Rate == 0 || e.Covers(r.Measure(m.With(e.Remote))) {
			remotes = append(remotes, e.Remote)
		}
	}
	return remotes
}

// Expects reports whether a value is expected, whatever the remote address.
func (r *Rule) Expects(value float64) bool {
	return slices.ContainsFunc(r.Expected, func(e Expected) bool { return !e.Remote.IsValid() && e.Covers(value) })
}

// unexpected returns the traffic that is not with an expected remote prefix.
func (r *Rule) unexpected(m *Moment) *Moment {
	remotes := r.ExpectedRemotes(m)
	if len(remotes) == 0 {
		return m
	}
	return m.sum(func(p *Part) bool { return !slices.ContainsFunc(remotes, p.within) })
}

// Value is Measure without the expected traffic. It is 0 in the two seconds until a node counts an expected remote prefix separately.
// Otherwise each migration and each start of the agent would begin an incident.
func (r *Rule) Value(m *Moment) float64 {
	for _, e := range r.Expected {
		if e.Remote.IsValid() && !m.hasPart(e.Remote) {
			return 0
		}
	}
	if value := r.Measure(r.unexpected(m)); !r.Expects(value) {
		return value
	}
	return 0
}

// KeepsPace reports whether the last second has added its share to a value that covers a minute. After a burst, such a value stays above
// its limit although nothing happens any more. For other rules it returns true.
func (r *Rule) KeepsPace(m *Moment, limit float64) bool {
	if !r.Minute {
		return true
	}
	out := &r.unexpected(m).Second.Out
	return r.Measure(&Moment{Mail: 60 * out.MailNew, Logins: 60 * out.LoginNew}) >= limit
}

// includes reports whether r also counts the packets of an earlier rule.
func (r *Rule) includes(earlier *Rule) bool {
	if earlier.FromVM != r.FromVM || earlier.Minute {
		return false
	}
	switch strings.TrimSuffix(r.ID, "_out") {
	case "flood_in", "flood", "volume_in", "volume":
		return true
	case "udp_flood":
		return strings.HasPrefix(earlier.ID, "fragments") || strings.HasPrefix(earlier.ID, "reflection")
	}
	return false
}

// without takes the packets that earlier rules expect out of a value. Otherwise expected traffic would come back as a more general kind.
func (r *Rule) without(earlier []Rule, m *Moment, value float64) float64 {
	packets := 0.0
	for i := range earlier {
		if e := &earlier[i]; len(e.Expected) > 0 && r.includes(e) {
			packets = max(packets, e.Measure(m)-e.Value(m))
		}
	}
	if !r.Mbit {
		return max(0, value-packets)
	}
	all := m.Second.In.Packets
	if r.FromVM {
		all = m.Second.Out.Packets
	}
	return value * max(0, 1-packets/float64(max(1, all)))
}

// DiscountSMTP removes the unanswered connections to port 25, for a VM that has this port closed.
func (m *Moment) DiscountSMTP() {
	dropped := min(m.SMTP, m.Unanswered)
	m.Mail, m.Unanswered = excess(m.Mail, dropped), m.Unanswered-dropped
	m.Tried.Mail = excess(m.Tried.Mail, m.Tried.SMTP)
	out := &m.Second.Out
	out.MailTried = excess(out.MailTried, out.SMTPTried)
	dropped = min(out.SMTPNew, out.Unanswered)
	for _, n := range []*uint64{&out.MailNew, &out.Unanswered, &out.Targets, &out.TCPNew, &out.Packets} {
		*n = excess(*n, dropped)
	}
	for i := range m.Parts {
		m.Parts[i].DiscountSMTP()
	}
}
