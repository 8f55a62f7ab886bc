package notify

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/internal/util/problemcodes"
)

// namedNodes is the largest number of nodes that a subject names. More are only counted.
const namedNodes = 3

// problemGroup has the events in which the same problem begins, or ends, on several nodes. It is never empty.
type problemGroup []*Occurrence

// groupProblems keeps the order of each node's events, so that the last line about a problem says whether the node still has it.
func groupProblems(events []Occurrence) (groups []problemGroup) {
	for i := range events {
		e := &events[i]
		at := groupFor(groups, e)
		if at == len(groups) {
			groups = append(groups, nil)
		}
		groups[at] = append(groups[at], e)
	}
	return groups
}

// groupFor returns the index of the group to which an event belongs, or len(groups) if it needs a new one.
func groupFor(groups []problemGroup, e *Occurrence) int {
	for i, g := range slices.Backward(groups) {
		switch {
		case g[0].Kind != e.Kind:
		case slices.Contains(g.nodes(), e.Node):
			return len(groups)
		case g[0].Type == e.Type:
			return i
		case e.isFleetProblem(): // its lines name no node, so all its events keep their order
			return len(groups)
		}
	}
	return len(groups)
}

// isFleetProblem reports whether the event is the start or the end of a problem of the whole fleet.
func (e *Occurrence) isFleetProblem() bool {
	return (e.Type == problem || e.Type == problemOver) && problemcodes.All()[e.Kind].Fleet
}

func (g problemGroup) nodes() (ids []string) {
	for _, e := range g {
		ids = append(ids, e.Node)
	}
	return ids
}

// problemHeadline says which problem has begun or ended, and where.
func (w words) problemHeadline(g problemGroup, zone *time.Location) string {
	e := g[0]
	if e.leaderless() {
		return w.fill(leaderless, map[string]string{"starts": stamp(e.Starts, zone), "ends": stamp(e.Ends, zone)})
	}
	key, where := e.Type, strings.Join(g.nodes(), ", ")
	if e.isFleetProblem() {
		key = "fleet " + key
	}
	if len(g) > namedNodes {
		where = w.fill("many nodes", map[string]string{"count": strconv.Itoa(len(g))})
	}
	return w.fill(key, map[string]string{"node": where, "kind": cmp.Or(w["kind "+e.Kind], e.Kind)})
}

// problemSentence adds the code to the headline, and the first node's text, which ends with the advice.
func (w words) problemSentence(g problemGroup, zone *time.Location) string {
	e, out := g[0], w.problemHeadline(g, zone)
	if w["kind "+e.Kind] != "" && !e.leaderless() {
		out += " (" + e.Kind + ")"
	}
	if e.Text == "" {
		return out
	}
	text := e.Text
	if g.differs() {
		text = e.Node + ": " + text
	}
	return out + w.fill("details", map[string]string{"text": text})
}

// differs reports whether the nodes describe the problem differently, for example with their own figures.
func (g problemGroup) differs() bool {
	return slices.ContainsFunc(g, func(e *Occurrence) bool { return e.Text != "" && e.Text != g[0].Text })
}

// otherNodes returns indented lines with the nodes that the sentence leaves out, and with the findings of those that differ.
func (g problemGroup) otherNodes() string {
	var out strings.Builder
	if len(g) > namedNodes {
		out.WriteString("\n    " + line(strings.Join(g.nodes(), ", "), maxText))
	}
	for _, e := range g[1:min(len(g), namedNodes)] {
		if e.Text != "" && e.Text != g[0].Text {
			finding, _, _ := strings.Cut(e.Text, ". ")
			out.WriteString("\n    " + e.Node + ": " + finding)
		}
	}
	return out.String()
}

// draftProblems writes one entry for each group of equal problems. The subject names the first problem that begins, if there is any.
func (w words) draftProblems(m *Message, zone *time.Location) (d draft) {
	groups := groupProblems(m.Events)
	for _, g := range groups {
		d.entries = append(d.entries, entry{text: timestamp(g[0].At, zone) + w.problemSentence(g, zone) + g.otherNodes(), events: len(g)})
	}
	first := groups[max(0, slices.IndexFunc(groups, func(g problemGroup) bool { return g[0].Type == problem }))]
	d.subject, d.sms = w.problemHeadline(first, zone), w.problemSentence(first, zone)
	if more := len(groups) - 1 + m.Count - len(m.Events); more > 0 {
		d.subject = w.fill("many problem", map[string]string{"first": d.subject, "count": strconv.Itoa(more)})
		d.sms = d.subject
	}
	return d
}
