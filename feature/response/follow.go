package response

import (
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
)

const whyPolicyChanged = "its policy was removed, or no longer responds to this incident"

// follow brings the response to an open incident in line with the policies as they are now. ok is false if it is in line, or if a person
// has stopped it.
func (s *situation) follow() (d decision, ok bool) {
	a := s.response
	if s.incident.Ended != nil || !s.answerable || !a.open() && a.State != stateRefused {
		return d, false
	}
	if _, changed := s.changedByOthers(); changed {
		return d, false
	}
	switch {
	case a.Recommended, a.By != "" && a.State == stateActing && s.outranked:
		// A person has started it, so it gives way only to steps that need no approval.
		if next := s.successor(); next != nil && next.State == stateActing {
			return decision{response: next}, true
		}
	case !s.chosen.hasSteps() || s.chosen.Name != a.Policy:
		return s.startOver()
	case a.State == stateProposed:
		return s.reviewProposal()
	case a.Automatic && a.By == "" && s.chosen.Mode == modePropose:
		return s.startOver()
	case a.OnTrial || !a.stepsChanged(&s.chosen.Policy):
	case a.State == stateRefused:
		return s.startOver()
	default:
		return decision{response: s.withStepsAgain()}, true
	}
	return d, false
}

// successor returns the response with which the chosen policy would begin now, or nil.
func (s *situation) successor() *Response {
	anew := *s
	anew.policy, anew.previous = s.chosen, s.response
	next := anew.begin().response
	if next != nil && next.State == stateActing {
		next.OnTrial = s.response.OnTrial // the customer's fix counts for the next policy too
	}
	return next
}

// startOver replaces the response by that of the chosen policy. If there is none, it ends the response, whose blocks end by themselves.
func (s *situation) startOver() (d decision, ok bool) {
	if next := s.successor(); next != nil {
		return decision{response: next}, true
	}
	a := *s.response
	switch a.State {
	case stateProposed:
		a.State = stateOutdated
	case stateActing:
		a.State, a.Deadline = stateOver, time.Time{}
	default:
		return d, false
	}
	a.Why = whyPolicyChanged
	return decision{response: &a}, true
}

// reviewProposal carries out a proposal whose policy now acts automatically. One that max_vms has held back waits until that is raised,
// and not for the hour to pass: a mistaken policy must not go on to block more VMs each hour.
func (s *situation) reviewProposal() (d decision, ok bool) {
	a := *s.response
	held, acts := a.Why != "", s.chosen.acts(a.Kind)
	switch {
	case s.sustained() < s.chosen.minDuration():
		return s.startOver()
	case !acts && !held:
		return d, false
	case acts && held && (a.MaxVMs == 0 || s.chosen.MaxVMs <= a.MaxVMs):
		return d, false
	}
	next := s.successor()
	if next != nil && next.State == stateProposed {
		next.Since = a.Since // nobody needs a second notification
	}
	return decision{response: next}, next != nil
}

// withStepsAgain returns the response as it is before its first step, so that the edited steps are taken. Their delays keep counting.
func (s *situation) withStepsAgain() *Response {
	a := *s.response
	a.inherit(s.response, s.block)
	a.Taken, a.TakenSteps, a.Blocks, a.Why = 0, nil, nil, ""
	a.end()
	return &a
}

// effect returns the step without its delay, in the form that parseStep reads.
func (s StepRequest) effect() string {
	s.After = ""
	return s.String()
}

// noteTaken records which steps of a policy the response has taken.
func (a *Response) noteTaken(p *Policy) {
	a.TakenSteps = nil
	for _, step := range p.Steps[:a.Taken] {
		a.TakenSteps = append(a.TakenSteps, step.effect())
	}
}

// stepsChanged reports whether a step that the response has taken was edited or removed since.
func (a *Response) stepsChanged(p *Policy) bool {
	for i, taken := range a.TakenSteps[:min(a.Taken, len(a.TakenSteps))] {
		if i >= len(p.Steps) || p.Steps[i].effect() != taken {
			return true
		}
	}
	return false
}

// inherit makes a response the successor of another one for the same incident. A block whose end a person has changed stays that person's.
func (a *Response) inherit(old *Response, block func(id string) (*fsm.Block, bool)) {
	replaced := map[string]uint64{}
	maps.Copy(replaced, old.Replaced)
	for _, id := range old.Blocks {
		if b, known := block(id); known && !b.State.Over() && b.EndsAt.Equal(old.Until) {
			replaced[id] = b.Revision
		}
	}
	a.Replaced, a.Restarts, a.Trials = replaced, old.Restarts+1, old.Trials
	if old.Gated > 0 && old.State != stateStopped { // the gates of a network stay as they are
		a.Gated, a.Handled, a.Until = old.Gated, old.Handled, old.Until
	}
}

// liftReplaced returns the ops that lift the blocks which a response has inherited, except those that somebody has changed since.
func (s *situation) liftReplaced(a *Response) (ops []fsm.Op) {
	for _, id := range slices.Sorted(maps.Keys(a.Replaced)) {
		if b, known := s.block(id); known && !b.State.Over() && b.Revision == a.Replaced[id] {
			ops = append(ops, fsm.LiftBlock{ID: id, IfRevision: b.Revision})
		}
	}
	a.Replaced = nil
	return ops
}

// act is goOn, but lifts the inherited blocks once no step is due. They stay until then, so that the VM is never without both.
func (s *situation) act() decision {
	d := s.goOn()
	if d.take || d.response != nil || len(s.response.Replaced) == 0 {
		return d
	}
	a := *s.response
	return decision{ops: s.liftReplaced(&a), response: &a}
}
