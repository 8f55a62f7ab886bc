package report

import (
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/incident"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/fsm"
)

const (
	// window is the length of the period whose connections can confirm a report.
	window = 5 * time.Minute
	// share is the part of the VM's ceiling that these connections must reach. So a few logins of the VM's own admin confirm no forged
	// report, and a VM whose ceiling was raised for its newsletter needs more.
	share = 0.1

	// askTimeout covers the two calls that fetch the counts: to the leader, and to the nodes that it names.
	askTimeout = 6 * time.Second
)

// measurement is what the fleet has counted of a kind of abuse in a span of time.
type measurement struct {
	Check    incident.Check
	Why      string // for NotMeasurable
	From, To time.Time
	Count    float64
	Enough   float64 // the lowest count that confirms the report
}

// counted reports whether nodes count the connections of a kind of report.
func counted(kind string) bool { return kind == "guessing" || kind == "mail" || kind == "scan" }

// measure finds the busiest window in what the nodes have counted of a span. It leaves out steps that begin before a time, which may have
// the connections of another owner.
func measure(span *usage.Span, answers []usage.Activity, notBefore time.Time) measurement {
	m := measurement{Check: incident.NotSeen, From: span.From, To: span.To}
	var steps []usage.Step
	for _, a := range answers {
		steps, m.Enough = append(steps, a.Steps...), max(m.Enough, a.Ceiling*share*window.Seconds())
	}
	steps = slices.DeleteFunc(steps, func(s usage.Step) bool { return s.Begin.Before(notBefore) })
	slices.SortFunc(steps, func(a, b usage.Step) int { return a.End.Compare(b.End) })
	first, sum, end := 0, 0.0, span.To
	for _, s := range steps {
		for sum += s.Count; s.End.Sub(steps[first].End) >= window; first++ {
			sum -= steps[first].Count
		}
		if sum > m.Count {
			m.Count, end = sum, s.End
		}
	}
	switch {
	case len(steps) == 0:
		m.Check, m.Why = incident.NotMeasurable, "no node has counts of the VM's connections from that time"
	case m.Enough == 0:
		m.Check, m.Why = incident.NotMeasurable, "the ceiling for "+span.Kind+" is switched off for this VM"
	case m.Count >= m.Enough:
		m.Check, m.From, m.To = incident.Confirmed, end.Add(-window), end
	}
	return m
}

// measureFlood looks for a flood that the fleet has found by itself. Below its ceilings, a flood can't be told from streams and games.
func measureFlood(view *fsm.View, span *usage.Span, now time.Time) measurement {
	m := measurement{Check: incident.NotSeen, From: span.From, To: span.To}
	vm, known := view.VM(span.VM)
	for o := range view.Objects(incident.Object) {
		if incident.IsCaseID(o.ID) {
			continue
		}
		i, _ := feature.ReadObject[incident.Incident](o)
		end := now
		if i.Ended != nil {
			end = *i.Ended
		}
		if known && i.VM == vm.ID && i.Owner == vm.Owner && strings.HasSuffix(i.Kind, "_out") && i.Began.Before(span.To) && end.After(span.From) {
			m.Check, m.From, m.To = incident.Confirmed, i.Began, end
		}
	}
	return m
}

// better reports whether a check is stronger evidence of abuse than another one.
func better(check, than incident.Check) bool {
	order := []incident.Check{incident.NotSeen, incident.NotMeasurable, incident.Confirmed}
	return slices.Index(order, check) > slices.Index(order, than)
}

// enter copies the result, the count and the times of a measurement into a case.
func (m *measurement) enter(i *incident.Incident) {
	i.Peak, i.Ceiling = float64(int64(m.Count+0.5)), m.Enough
	i.Case.Check, i.Case.From, i.Case.To = m.Check, m.From.UTC(), m.To.UTC()
}

// text says what a measurement has shown of a kind of report.
func (m *measurement) text(kind string) string {
	if m.Why != "" {
		return m.Why
	}
	i := incident.Incident{Kind: kindOfCase(kind), Case: &incident.Case{}}
	m.enter(&i)
	if _, counts, found := strings.Cut(i.CheckText(), ": "); found {
		return counts
	}
	if m.Check == incident.Confirmed {
		return "the VM had an incident of an outgoing flood then"
	}
	return "the VM had no incident of an outgoing flood then"
}
