package lender

import "time"

// stopWithin is how long an app may take to end after an urgent Verdict. It leaves the host two of the promised 30 seconds to notice the
// reason and to kill the app.
const stopWithin = 28 * time.Second

// Deadlines has the times at which apps are killed, by place. The host's service enforces them, because the process of a place may already
// be waiting for a long stop timeout.
type Deadlines map[string]time.Time

// Overdue updates the deadlines, and returns the places whose apps must be killed now. Call it every second.
func (d Deadlines) Overdue(now time.Time, verdicts map[string]Verdict, mayRun func(place string) bool) (places []string) {
	for id, v := range verdicts {
		if !v.Urgent {
			delete(d, id)
		} else if d[id].IsZero() {
			d[id] = now.Add(stopWithin)
		}
	}
	for id, deadline := range d { // a place that is no longer assigned keeps its deadline
		if !mayRun(id) {
			delete(d, id)
		} else if !now.Before(deadline) {
			delete(d, id)
			places = append(places, id)
		}
	}
	return places
}
