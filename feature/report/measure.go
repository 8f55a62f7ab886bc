package report

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

const (
	// window is the length of the period whose connections can confirm a report.
	window = 5 * time.Minute
	// maxGap is how much of a span may lack counts if a report is to be called "not seen": one step.
	maxGap = 10 * time.Second

	// askTimeout covers the two calls that fetch the counts: to the leader, and to the nodes that it names.
	askTimeout = 6 * time.Second
)

// measurement is what the fleet has counted of a kind of abuse in a span of time.
type measurement struct {
	Check    incident.Check
	Why      string // what Check rests on
	From, To time.Time
	Count    float64
	Enough   float64 // the lowest count that confirms the report
	Baseline baseline
}

// counted reports whether nodes count the connections of a kind of report.
func counted(kind string) bool { return kind == "guessing" || kind == "mail" || kind == "scan" }

// evidence is what the fleet knows of a VM in a span.
type evidence struct {
	view      *fsm.View
	now       time.Time
	span      usage.Span
	answers   []usage.Activity
	notBefore time.Time // steps that begin earlier may have the connections of another owner
}

// steps returns the steps of all nodes in the order of their ends, and the VM's ceiling.
func (e *evidence) steps() (steps []usage.Step, ceiling float64) {
	for _, a := range e.answers {
		steps, ceiling = append(steps, a.Steps...), max(ceiling, a.Ceiling)
	}
	steps = slices.DeleteFunc(steps, func(s usage.Step) bool { return s.Count > 0 && s.Begin.Before(e.notBefore) })
	slices.SortFunc(steps, func(a, b usage.Step) int { return a.End.Compare(b.End) })
	return steps, ceiling
}

// complete reports whether steps cover the span, as far as it can have been counted by now.
func (e *evidence) complete(steps []usage.Step) bool {
	missing, from := time.Duration(0), earlier(e.span.To, e.now.Add(-reportDelay))
	for _, s := range slices.Backward(steps) {
		missing, from = missing+max(0, from.Sub(s.End)), earlier(from, s.Begin)
	}
	return len(steps) > 0 && missing+max(0, from.Sub(e.span.From)) <= maxGap
}

// busiestWindow returns the highest count in a window, and the end of that window.
func busiestWindow(steps []usage.Step) (count float64, end time.Time) {
	first, sum := 0, 0.0
	for i, s := range steps {
		for sum += s.Count; first < i && s.End.Sub(steps[first].Begin) > window; first++ {
			sum -= steps[first].Count
		}
		if sum > count {
			count, end = sum, s.End
		}
	}
	return count, end
}

const partlyCounted = "the VM was not counted during all of that time"

// measure compares the span with a baseline. A VM that was active, but not unusually so, is neither accused nor acquitted.
func (e *evidence) measure(b baseline) measurement {
	if !counted(e.span.Kind) {
		return e.measureFlood()
	}
	steps, ceiling := e.steps()
	count, end := busiestWindow(steps)
	m := measurement{Check: incident.NotMeasurable, From: e.span.From, To: e.span.To, Count: count, Enough: b.level(ceiling), Baseline: b}
	seen := fmt.Sprintf("%.0f %s, ", count, incident.KindOf(kindOfCase(e.span.Kind)).Unit)
	_, _, hadIncident := e.findIncident(func(i *incident.Incident) bool { return i.Kind == e.span.Kind && peakRate(i) >= ceiling })
	switch {
	case m.Enough > 0 && count >= m.Enough:
		m.Check, m.From, m.To, m.Why = incident.Confirmed, end.Add(-window), end, seen+"while "+b.text()
		if b.PastDays == 0 {
			m.Why = seen + "which reaches the VM's threshold"
		} else if b.Reporters > 0 {
			m.Why += fmt.Sprintf(", and %d domains have reported it", b.Reporters)
		}
	case len(steps) == 0:
		m.Why = "no node has counts of the VM's connections from that time"
	case m.Enough == 0:
		m.Why = "the threshold for " + e.span.Kind + " is switched off for this VM"
	case hadIncident && b.PastDays == 0 && count > 0:
		m.Check, m.From, m.To = incident.Confirmed, end.Add(-window), end
		m.Why = seen + "and the VM had an incident of this kind then"
	case count >= lowestLevel(ceiling) && b.PastDays == 0:
		m.Why = seen + "which is below the VM's threshold, and too little of its past is known to say what is normal"
	case count >= lowestLevel(ceiling):
		m.Why = seen + "which proves nothing, because " + b.text()
	case hadIncident:
		m.Why = seen + "which is too few to confirm it, but the VM had an incident of this kind then"
	case !e.complete(steps):
		m.Why = seen + "but " + partlyCounted
	default:
		m.Check, m.Why = incident.NotSeen, seen+"which is less than a tenth of the VM's threshold"
	}
	return m
}

// peakRate returns the peak of an incident of a counted kind, in connections a second.
func peakRate(i *incident.Incident) float64 {
	if i.Kind == "scan" {
		return i.Peak
	}
	return i.Peak / time.Minute.Seconds()
}

// measureFlood looks for a flood that the fleet has found by itself. Below its ceilings, a flood can't be told from streams and games.
func (e *evidence) measureFlood() measurement {
	if from, to, found := e.findIncident(func(i *incident.Incident) bool { return strings.HasSuffix(i.Kind, "_out") }); found {
		return measurement{Check: incident.Confirmed, From: from, To: to, Why: "the VM had an incident of an outgoing flood then"}
	}
	m := measurement{Check: incident.NotSeen, From: e.span.From, To: e.span.To, Why: "the VM had no incident of an outgoing flood then"}
	if steps, _ := e.steps(); !e.complete(steps) {
		m.Check, m.Why = incident.NotMeasurable, "no outgoing flood was found, but "+partlyCounted
	}
	return m
}

// findIncident returns the times of the last incident in the span that the VM had under its present owner.
func (e *evidence) findIncident(matches func(*incident.Incident) bool) (from, to time.Time, found bool) {
	vm, known := e.view.VM(e.span.VM)
	for i := range incidentsOf(e.view, e.span.VM) {
		end := e.now
		if i.Ended != nil {
			end = *i.Ended
		}
		if known && i.Owner == vm.Owner && matches(&i) && i.Began.Before(e.span.To) && end.After(e.span.From) {
			from, to, found = i.Began, end, true
		}
	}
	return from, to, found
}

// incidentsOf iterates over the incidents and cases of a VM.
func incidentsOf(view *fsm.View, vm string) iter.Seq[incident.Incident] {
	return func(yield func(incident.Incident) bool) {
		for _, i := range shared.Incidents.Each(shared.Incidents.OfVM(view, vm)) {
			if !yield(i) {
				return
			}
		}
	}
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
	i.Case.Why, i.Case.Normal, i.Case.PastDays, i.Case.Reporters = m.Why, m.Baseline.Normal, m.Baseline.PastDays, m.Baseline.Reporters
}
