package parse

import (
	"cmp"
	"net/netip"
	"regexp"
	"strings"
	"time"
)

const hostNouns = `(?:[ _-]*(?:ip|ipv[46]|addr|address|host|server|vps|vm|machine|network|system|honeypot|is|at|was))*\W*$`

// These patterns match the words before an address.
var (
	offenderField = regexp.MustCompile(`(?i)^\W*(?:source|src|offend\w+|attack(?:er|ing)|abus(?:er|ive)|infring[\w']+|reported)` +
		`(?:[ _-]?(?:ip|address|host))* *:\W*$|<IP_Address>$`)
	sourceWords = regexp.MustCompile(`(?i)\b(?:from|src|source|client|rhost|rip|attacker|(?:from|by) your)` + hostNouns)
	victimWords = regexp.MustCompile(`(?i)\b(?:dst|dest|destination|target(?:ed|ing)?|victim|(?:attacked|against)(?: your)?|towards?|lip|local|ziel|` +
		`(?:received|accepted) (?:by|at|on)|delivered to|` +
		`resolver|(?:our|my)(?: \w+)?|(?:attack|d?dos|flood|scan|connection|traffic|packet|request|attempt|login)s? (?:on|to)(?: your)?)` + hostNouns +
		`|(?:[-=]>|→|\b(?:attacking|scanning|flooding)|, server:) *$`)
	openResolver   = regexp.MustCompile(`(?i)\bopen (?:(?:dns|recursive) )*resolver`)
	directionWords = regexp.MustCompile(`(?i)(?:\s>|\b(?:to|on|by|hit|attacks|scans|scanned|floods))` + hostNouns)
)

var (
	victimPort = regexp.MustCompile(`(?i)\b(?:DPT=|dport[ :=]+|(?:dst|dest|destination|target|targeted|attacked)[ _-]?port[ :=]+|` +
		`(?:to|on|against) (?:our )?(?:tcp |udp |[\d.]{7,15} )?port )(\d{1,5})\b`)
	portField   = regexp.MustCompile(`(?im)^Port: *['"]?(\d{1,5})\b`)
	typeField   = regexp.MustCompile(`(?im)^(?:Report|Abuse|Incident)[ -]Type: *(.{1,60})`)
	underAttack = regexp.MustCompile(`(?i)\d\)? (?:(?:is|was|has been|went|got) (?:still |now )?` +
		`(?:under|being|attacked|flooded|hit|down|offline|unreachable|unavailable|slow|not re\w+|the (?:target|victim))|suffer\w+)\b`)
	destinationFirst = regexp.MustCompile(`(?i)\b(?:dst|dest|target|local).{0,40}\b(?:src|source|attacker|foreign|remote|peer)`)
)

// readPlain reads a text. An address has the times of the lines that it is in. If none of them has one, it gets those of all lines without
// an address, as in a form with "IP:" in one line and "Date:" in another.
func readPlain(subject, text string, now time.Time) Report {
	r := Report{Format: Plain, Subject: subject, Text: text}
	s := scanner{report: &r, now: now, stated: zoneStatedIn(text), dated: map[netip.Addr]bool{}, ports: map[uint16]bool{}}
	for line := range strings.Lines(subject + "\n" + withoutWhoisDates(text)) {
		s.scan(line)
	}
	for i := range r.Mentions {
		if m := &r.Mentions[i]; m.First.IsZero() && !s.dated[m.Address] {
			m.First, m.Last, m.NoZone = s.elsewhere.First, s.elsewhere.Last, s.elsewhere.NoZone
		}
	}
	ports := victimPort.FindAllStringSubmatch(text, -1)
	if field := typeField.FindStringSubmatch(text); field != nil { // as in X-ARF 0.2, where Port is the victim's
		r.Kind, r.kindInField = kindOfField(field[1]), true
		ports = append(ports, portField.FindAllStringSubmatch(text, -1)...)
	} else {
		own, _, _ := strings.Cut(text, "\nReceived: from") // the rest is a pasted mail
		r.Kind = kindIn(subject, s.evidence.String(), withoutFooter(own))
	}
	for _, match := range ports {
		s.ports[portOf(match[1])] = true
	}
	for port := range s.ports {
		if len(s.ports) == 1 {
			r.Port = port
		}
	}
	return r
}

// scanner adds the addresses in the lines of a text to a report.
type scanner struct {
	report    *Report
	now       time.Time
	stated    zone
	elsewhere Mention             // the times of lines without an address
	dated     map[netip.Addr]bool // addresses beside a date that is not exact
	ports     map[uint16]bool
	evidence  strings.Builder // the lines with an address
	hops      int             // lines "Received: from" so far; a spammer can have written all but the first
	reversed  bool            // a heading has put the destination before the source
}

func (s *scanner) scan(line string) {
	if line = strings.TrimSpace(line); line == "" {
		return
	}
	if strings.HasPrefix(line, "Received: from") {
		s.hops++
		line = greeting.ReplaceAllString(line, "")
	}
	at, timed := stampIn(line, s.now, s.stated)
	found := occurrencesIn(line)
	if len(found) == 0 {
		s.reversed = s.reversed || destinationFirst.MatchString(line)
		if timed && s.hops <= 1 {
			s.elsewhere.add(at)
		}
		return
	}
	if s.hops == 0 {
		s.evidence.WriteString(line + "\n")
	}
	dated, attacked := !timed && !earliestDateIn(line, s.now).IsZero(), underAttack.MatchString(line)
	for i, o := range found {
		if o.prefix.IsValid() {
			s.report.addRange(o.prefix)
			continue
		}
		if s.hops > 1 {
			s.report.merge(Mention{Address: o.address, Doubtful: true})
			continue
		}
		m := Mention{Address: o.address, InField: offenderField.MatchString(o.before), source: sourceWords.MatchString(o.before)}
		if !m.InField && !m.source {
			second := o.address != found[0].address && (timed || o.port != 0 || directionWords.MatchString(o.before))
			m.Victim = second || i == 0 && (attacked || s.reversed && len(found) > 1) || namesVictim(o.before)
		}
		if m.Victim && o.port != 0 {
			s.ports[o.port] = true
		}
		if timed {
			m.add(at)
		}
		s.dated[o.address] = s.dated[o.address] || dated
		s.report.merge(m)
	}
}

// namesVictim reports whether the words before an address put it on the reporter's side. A resolver usually is the reporter's own, but an
// open resolver is the source of a reflection attack.
func namesVictim(before string) bool {
	return victimWords.MatchString(openResolver.ReplaceAllString(before, "host"))
}

// merge adds a mention to those of a report, and returns the one for its address; nil if there are too many.
func (r *Report) merge(m Mention) *Mention {
	if r.places == nil {
		r.places = map[netip.Addr]int{}
	}
	i, known := r.places[m.Address]
	if !known {
		if i = len(r.Mentions); i >= maxMentions {
			r.Cut = true
			return nil
		}
		r.places[m.Address], r.Mentions = i, append(r.Mentions, m)
	}
	to := &r.Mentions[i]
	to.Exposed = to.Exposed && m.Exposed
	to.InField, to.Victim, to.Doubtful = to.InField || m.InField, to.Victim || m.Victim, to.Doubtful && m.Doubtful
	to.Kind, to.source, to.Ambiguous = cmp.Or(to.Kind, m.Kind), to.source || m.source, to.Ambiguous || m.Ambiguous
	if !m.First.IsZero() {
		to.add(stamp{first: m.First, last: m.Last, zoned: !m.NoZone})
	}
	return to
}

func (r *Report) addRange(p netip.Prefix) {
	if len(r.Ranges) >= maxMentions {
		r.Cut = true
		return
	}
	r.Ranges = append(r.Ranges, p)
}
