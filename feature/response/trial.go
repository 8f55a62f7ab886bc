package response

import (
	"slices"
	"time"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	// trialPause is how long after a trial the next one has to wait. It doubles with each further trial within rememberedFor.
	trialPause = time.Hour
	// fadesWithin is how long a measured incident can go on after its abuse has stopped: its value covers the last minute, and must then
	// stay low for another minute.
	fadesWithin = 150 * time.Second
)

// trialFrom returns the earliest time at which the customer can start a trial. It returns the zero time if the policy allows no trials, or
// if the incident is not abuse that the customer can fix.
func (s *situation) trialFrom(a *Response) time.Time {
	if s.policy == nil || !s.policy.Trial || !customers.IsAbuse(s.incident.Kind) {
		return time.Time{}
	}
	trials := slices.Clone(a.Trials)
	for id, other := range s.responses {
		if id != s.id && other.target() == a.target() {
			trials = append(trials, other.Trials...)
		}
	}
	trials = slices.DeleteFunc(trials, func(t time.Time) bool { return s.now.Sub(t) > rememberedFor })
	slices.SortFunc(trials, time.Time.Compare)
	trials = slices.CompactFunc(trials, time.Time.Equal) // one click is one trial, however many responses it concerns
	if len(trials) == 0 {
		return a.Since
	}
	return trials[len(trials)-1].Add(loop.Doubled(trialPause, len(trials)-1, rememberedFor))
}

// watched reports whether Palisade can measure that the abuse returns.
func (s *situation) watched() bool {
	return customers.IsAbuse(s.incident.Kind) && (s.incident.Case == nil || s.incident.Case.Check == incident.Confirmed)
}

// trial begins a trial, which lifts the blocks, when the customer reports a fix, and ends the trial when the abuse returns. ok is false if
// neither is due.
func (s *situation) trial() (d decision, ok bool) {
	a := *s.response
	switch {
	case a.State != stateActing && a.State != stateOver:
		return d, false
	case a.OnTrial && a.State == stateActing && s.returned():
		a.endTrial()
		return decision{response: &a}, true
	case a.OnTrial || a.TrialFrom.IsZero() || s.fixed.Before(a.TrialFrom) || s.policy == nil:
		return d, false
	}
	if _, changed := s.changedByOthers(); changed || a.State == stateOver && !s.now.Before(a.Until) {
		return d, false // a person has changed the blocks, or they have ended already
	}
	d.ops = s.lift(&a)
	a.OnTrial, a.Trials = true, append(slices.Clone(a.Trials[max(0, len(a.Trials)-maxTrials+1):]), s.fixed)
	a.TrialFrom = s.trialFrom(&a)
	d.response = &a
	return d, true
}

// endTrial ends a trial, if there is one. All steps that are due are then taken again.
func (a *Response) endTrial() {
	if a.OnTrial {
		a.OnTrial, a.Taken = false, 0
	}
}

// maxTrials is the number of trials that a response remembers. Because of their pauses, fewer than that fit into rememberedFor.
const maxTrials = 8

// trialBegan returns when the last trial began.
func (a *Response) trialBegan() time.Time {
	if len(a.Trials) == 0 {
		return time.Time{}
	}
	return a.Trials[len(a.Trials)-1]
}

// returned reports whether the abuse was seen during the trial.
func (s *situation) returned() bool {
	began := s.response.trialBegan()
	if s.incident.Case != nil {
		return s.incident.Ended == nil && s.incident.Case.Returned.After(began)
	}
	return s.incident.Ended == nil && !s.now.Before(began.Add(fadesWithin))
}
