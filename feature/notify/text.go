package notify

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/util/text"
)

const (
	// maxSMS is the largest length of an SMS in characters: three parts in Cyrillic.
	maxSMS = 200
	// maxChat is the largest length of the events in a chat message, in bytes. Telegram takes 4096 characters, and ntfy as many bytes.
	maxChat = 3900
)

// draft is the text of a message before it is fitted to a channel.
type draft struct {
	subject, sms string
	entries      []entry
}

// entry is a paragraph of a message, and the number of events that it covers.
type entry struct {
	text   string
	events int
}

func (w words) draft(m *Message, zone *time.Location) (d draft) {
	if m.Topic == problem && len(m.Events) > 0 {
		return w.draftProblems(m, zone)
	}
	var lines []string
	for i := range m.Events {
		e := &m.Events[i]
		lines = append(lines, w.sentence(e, zone))
		l := timestamp(e.At, zone) + lines[i] + w.instructions(e.customerFacts())
		if e.Type != incidentOver && e.Link != "" { // subjects and SMS have no room for it
			l += " " + e.Link
		} else if e.topic() == moveTopic {
			l += w["move back"] + e.returnCommand()
		}
		d.entries = append(d.entries, entry{text: l, events: 1})
	}
	if len(lines) == 0 { // it was written by another build
		lines = []string{w.fill("unknown", nil)}
		d.entries = []entry{{text: lines[0], events: 1}}
	}
	d.subject = lines[0]
	count := m.eventCount()
	if count == 1 {
		d.subject = lines[len(lines)-1] // if one incident began and ended, its end says more
	}
	if count > 1 {
		d.subject = w.fill("many "+m.Topic, map[string]string{"count": strconv.Itoa(count), "first": lines[0]})
	}
	d.sms = d.subject
	return d
}

func timestamp(t time.Time, zone *time.Location) string {
	return t.In(zone).Format("2006-01-02 15:04:05 MST") + "  "
}

// write returns the subject and the text of a message for people.
func write(m *Message, to *Recipient) (subject, text string) {
	words := wordsOf(to.Language)
	d := words.draft(m, to.zone())
	subject = d.subject
	if to.Channel == channel.SMS {
		if len(m.Events) > 0 && m.Events[0].Type == decision && m.Events[0].Link != "" { // the link is the way to decide, so it is never cut
			link := " " + m.Events[0].Link
			return subject, line(d.sms, max(maxSMS-len(link), maxSMS/2)) + link
		}
		if m.Topic == moveTopic && len(m.Events) > 0 { // a shortened command could name another node
			command := words["move back"] + m.Events[0].returnCommand()
			return subject, line(d.sms, max(maxSMS-len([]rune(command)), maxSMS/2)) + command
		}
		return subject, strings.Join(append([]string{line(d.sms, maxSMS)}, m.customerLinks(1)...), " ")
	}
	var out strings.Builder
	shown := 0
	for i, e := range d.entries {
		if to.Channel == channel.Chat && i > 0 && out.Len()+len(e.text) >= maxChat {
			break
		}
		out.WriteString(e.text + "\n")
		shown += e.events
	}
	if more := m.Count - shown; more > 0 {
		out.WriteString(words.fill("more", map[string]string{"count": strconv.Itoa(more)}) + "\n")
	}
	limit := listed
	if to.Channel == channel.Chat { // its length is limited
		limit = 1
	}
	for _, link := range m.customerLinks(limit) {
		out.WriteString("\n" + words.fill("page", map[string]string{"link": link}) + "\n")
	}
	return subject, out.String()
}

// customerLinks returns the first different links to customers' pages.
func (m *Message) customerLinks(limit int) (links []string) {
	for i := range m.Events {
		if link := m.Events[i].CustomerLink; link != "" && !slices.Contains(links, link) && len(links) < limit {
			links = append(links, link)
		}
	}
	return links
}

// eventCount returns how many events a message tells of. The start and the end of one incident count as one.
func (m *Message) eventCount() int {
	begun, count := map[string]bool{}, m.Count
	for i := range m.Events {
		switch e := &m.Events[i]; {
		case e.Type == incidentBegun:
			begun[e.Incident] = true
		case e.Type == incidentOver && begun[e.Incident]:
			count--
		}
	}
	return count
}

// words has the texts of a language by the type of the event, and names of kinds under "kind " and the kind.
type words map[string]string

func wordsOf(language string) words {
	if language == "ru" {
		return russian()
	}
	return english()
}

// unconfirmed is the key of the text for a block that ended because nobody confirmed it in time.
const unconfirmed = "block_ended unconfirmed"

// reassigned is the key of the text for a block that ended because its address went to another customer.
const reassigned = "block_ended reassigned"

// fill replaces {name} by the value of this name. Braces in values are text.
func (w words) fill(of string, values map[string]string) string {
	var pairs []string
	for name, value := range values {
		pairs = append(pairs, "{"+name+"}", value)
	}
	return strings.NewReplacer(pairs...).Replace(w[of])
}

// sentence describes an event.
func (w words) sentence(e *Occurrence, zone *time.Location) string {
	if e.State != nil {
		return w.state(e, zone)
	}
	if e.protection {
		w = w.ofProtection()
	}
	if e.ToOwner && w["owner "+e.Type] != "" {
		return w.toCustomer(e, zone)
	}
	if e.topic() == problem {
		return w.problemSentence(problemGroup{e}, zone)
	}
	kind := cmp.Or(w["kind "+e.Kind], e.Kind)
	vm := cmp.Or(e.Name, e.VM)
	target := e.Target
	if vm != "" && (target == e.VM || target == "" || e.topic() == moveTopic) {
		target = vm
	}
	ofAccount := target == "account "+e.Owner
	for _, sort := range []string{"account", "list", "traffic to"} {
		if name, found := strings.CutPrefix(target, sort+" "); found && e.VM == "" {
			target = w[sort] + " " + name
		}
	}
	if e.Owner != "" && !ofAccount {
		owner := e.Owner
		if e.Former {
			owner = w.fill("former", map[string]string{"owner": owner})
		}
		target += " (" + owner + ")"
	}
	values := map[string]string{
		"kind": kind, "target": target, "node": e.Node, "text": e.Text, "unit": w["unit "+e.Kind],
		"peak":   incident.Figure(e.Peak),
		"policy": e.Policy, "done": e.Done, "starts": stamp(e.Starts, zone), "ends": stamp(e.Ends, zone),
	}
	if e.Exemption != nil {
		return w.ofExemption(e, values, zone)
	}
	if e.topic() == "block" {
		return w.ofBlock(e, values)
	}
	if e.topic() == moveTopic {
		values["home"] = e.Target
		return w.fill(e.Type, values)
	}
	text := e.Type
	if e.VM == "" && e.Target != "" && w[text+" account"] != "" {
		text += " account"
	}
	if e.Check != "" {
		text += " case"
		values["check"] = w.fill(checkText(e), values)
	}
	byProgram := e.Type == decision
	var out strings.Builder
	out.WriteString(w.fill(text, values))
	for _, part := range []struct {
		name  string
		given bool
	}{
		{"deadline", !e.Starts.IsZero() && e.Incident != ""},
		{"text", e.Text != "" && !byProgram}, {"details", e.Text != "" && byProgram}, {"done", e.Done != ""},
	} {
		if part.given {
			out.WriteString(w.fill(part.name, values))
		}
	}
	return out.String() + w.ending(e)
}

// checkText returns the key of the text that says what is known of reported abuse.
func checkText(e *Occurrence) string {
	if e.Check == incident.Confirmed && e.Peak > 0 {
		return "check counted"
	}
	return "check " + string(e.Check)
}

func stamp(t time.Time, zone *time.Location) string { return t.In(zone).Format("2006-01-02 15:04 MST") }

// state describes the state of the fleet.
func (w words) state(e *Occurrence, zone *time.Location) string {
	s := e.State
	values := map[string]string{
		"at": stamp(e.At, zone), "in": w.bytes(s.In), "out": w.bytes(s.Out), "node": s.Busiest,
		"load": fmt.Sprintf("%.1f", s.Load), "cores": strconv.Itoa(s.Cores),
		"nodes": strconv.Itoa(s.Nodes), "vms": strconv.Itoa(s.VMs), "blocks": strconv.Itoa(s.Blocks),
		"incidents": strconv.Itoa(s.Incidents), "problems": strconv.Itoa(s.Problems), "first": s.First,
	}
	if e.Text != "" { // some traffic is missing
		values["in"], values["out"] = w.fill("at least", map[string]string{"amount": values["in"]}),
			w.fill("at least", map[string]string{"amount": values["out"]})
	}
	values["period"] = w["today"]
	if s.Since.Before(midnight(e.At.In(zone))) {
		values["period"] = w["day before"]
	}
	out := w.fill("state", values)
	if s.overloaded() {
		out += w.fill("overload", values)
	} else if s.Busiest != "" {
		out += w.fill("load", values)
	}
	if s.Normal {
		return out + w.fill("normal", values)
	}
	out += w.fill("not normal", values)
	if s.First != "" {
		node, code, _ := strings.Cut(s.First, " ")
		out += " (" + node + " " + cmp.Or(w["kind "+code], code) + ")"
	}
	return out
}

// bytes formats an amount of traffic.
func (w words) bytes(n uint64) string {
	number, unit, _ := strings.Cut(text.Size(n, text.Decimal), " ")
	return number + " " + cmp.Or(w["unit "+unit], unit)
}
