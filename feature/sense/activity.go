package sense

import (
	"context"
	"time"

	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/fsm"
)

// activity tells other features how many connections of a kind a VM began in the past.
type activity struct {
	past *past
	view func() *fsm.View
	now  func() time.Time // by the voters' clocks
}

// Answer answers usage.AskActivity.
func (a *activity) Answer(_ context.Context, spans []usage.Span) *[]usage.Activity {
	view, behind := a.view(), time.Until(a.now()).Round(time.Second) // the steps are by this node's clock, which may be wrong
	sets, all := thresholdSetsOf(view), make([]usage.Activity, len(spans))
	for i, span := range spans {
		c, counted := map[string]column{"guessing": loginsOut, "mail": mailOut, "scan": scannedOut}[span.Kind]
		vm, known := view.VM(span.VM)
		if !counted || !known {
			continue
		}
		thresholds, _ := sets.of(vm)
		if all[i].Ceiling = thresholds[span.Kind]; c != scannedOut { // the thresholds of guessing and mail are per minute
			all[i].Ceiling /= time.Minute.Seconds()
		}
		all[i].Steps = a.past.steps(&span, c, behind)
		if span.Past {
			a.past.log.complete(&all[i], &span, c, behind)
		}
	}
	return &all
}

// steps returns the counted steps of a column within a span: fine ones if they reach back far enough. behind is how far this node's clock
// is behind that of the span.
func (p *past) steps(span *usage.Span, c column, behind time.Duration) (all []usage.Step) {
	p.mu.Lock()
	defer p.mu.Unlock()
	m := p.of[span.VM]
	if m == nil {
		return nil
	}
	ring := &m.fine
	if time.Now().Add(behind).Sub(span.From) > fineSpan {
		if span.Past {
			return nil // the log has these steps, and knows which parts of them were counted
		}
		ring = &m.coarse
	}
	for i := range ring.Items {
		end := ring.Time(i).Add(behind)
		if begin := end.Add(-ring.Step); ring.Items[i].knows(c) && end.After(span.From) && begin.Before(span.To) {
			rate := ring.Items[i].values[c]
			if span.Blocked {
				rate = max(rate, ring.Items[i].values[unansweredOut])
			}
			all = append(all, usage.Step{Begin: begin, End: end, Count: float64(rate) * ring.Step.Seconds()})
		}
	}
	return all
}
