package response

import (
	"slices"
	"time"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
)

// shareTrial keeps TrialFrom up to date in a response whose own policy allows no trials. ok is false if nothing changes.
func (s *situation) shareTrial() (d decision, ok bool) {
	if s.policy != nil && s.policy.Trial {
		return d, false
	}
	a := *s.response
	from := s.sharedTrialFrom()
	if from.IsZero() == a.TrialFrom.IsZero() {
		return d, false
	}
	a.TrialFrom = from
	return decision{response: &a}, true
}

// sharedTrialFrom returns from when the response can join the trial of another response to the same cause, or the zero time.
// The other response's blocks must stop all that this one's do: the hoster has then allowed the customer to open this traffic.
func (s *situation) sharedTrialFrom() time.Time {
	a := s.response
	blocks := s.liftable(a)
	if len(blocks) == 0 || s.policy == nil || a.lasts() || !s.watched() {
		return time.Time{}
	}
	var times []time.Time
	for id, other := range s.responses {
		if other.TrialFrom.IsZero() || other.target() != a.target() || customers.Cause(other.Kind) != customers.Cause(a.Kind) {
			continue
		}
		policy := other.policyIn(s.policies)
		if policy != nil && policy.Trial && s.ownerOf(id) == s.incident.Owner && coversAll(s.liftable(&other), blocks) {
			times = append(times, other.TrialFrom)
		}
	}
	if len(times) == 0 {
		return time.Time{}
	}
	return slices.MaxFunc(append(times, s.now.UTC()), time.Time.Compare) // an earlier click must not start a trial now
}

// liftable returns the blocks that a trial of a response would lift: none if they have ended, or if a person has changed one.
func (s *situation) liftable(a *Response) (blocks []*fsm.Block) {
	if a.State != stateActing && a.State != stateOver {
		return nil
	}
	for _, id := range a.Blocks {
		b, known := s.block(id)
		if !known || b.State.Over() || !b.EndsAt.Equal(a.Until) {
			return nil
		}
		blocks = append(blocks, b)
	}
	return blocks
}

func coversAll(wider, blocks []*fsm.Block) bool {
	for _, b := range blocks {
		if !slices.ContainsFunc(wider, func(w *fsm.Block) bool { return w.Covers(&b.Terms) }) {
			return false
		}
	}
	return true
}
