package response

import (
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
)

const (
	// countedFor is how far back max_vms counts the VMs on which a policy acted.
	countedFor = time.Hour
	// rememberedFor is how far back earlier responses count. Each one makes the blocks last longer when the incident comes back.
	rememberedFor = 24 * time.Hour
	// packetsWait is how long a step waits at most until the packets of an attack have been analysed. The VM's node needs about five
	// seconds for that.
	packetsWait = 15 * time.Second
)

// situation has everything that decide needs to know about one incident.
type situation struct {
	id        string
	incident  *incident.Incident
	policy    *NamedPolicy // the policy of the response, or without a response the policy that applies now; nil: none
	response  *Response
	previous  *Response           // without a response: an earlier one that is over; may be nil
	stored    *fsm.Object         // the stored response; nil if there is none
	responses map[string]Response // of all incidents, by the incident's id
	block     func(id string) (*fsm.Block, bool)
	view      func() *fsm.View // the latest state; only for attacks on a network
	policies  []NamedPolicy
	ownerOf   func(incident string) string
	seen      incident.Summary
	looked    bool // seen is known
	now       time.Time
	fixed     time.Time // when the customer said that he has fixed it; zero if he has not
	grace     time.Time // the end of the grace period that staff have granted the target; zero if there is none
	exemption string    // the id of the exemption that ends at grace
	sold      bool      // see machineOf

	chosen     *NamedPolicy // the policy that applies now; nil: none
	answerable bool         // false if no policy can be chosen now, whatever the policies are
	outranked  bool         // the response's policy still has steps for the incident, but another one comes first

	expected bool // staff have said that the incident's traffic is acceptable
	// heldBack returns why some limits hold back the next step, or "" if they do not.
	heldBack func(limits []string) string
}

// decision says what has to happen next for an incident: either take is set, or ops and response are to be written.
type decision struct {
	take     bool // the policy's next step is due
	ops      []fsm.Op
	response *Response // to be written, together with ops
	at       time.Time // when to decide again if nothing changes before; zero: never
}

// decide returns what has to happen next for an incident. It is a pure function, so that a new leader comes to the same decisions as the
// one before.
func decide(s *situation) decision {
	if s.response == nil {
		return s.begin()
	}
	if s.sold && (s.response.open() || len(s.response.Blocks) > 0 && s.response.State == stateOver) { // the new owner is not to blame
		a := *s.response
		ops := s.lift(&a)
		a.State, a.Deadline = stateOver, time.Time{}
		return decision{response: &a, ops: ops}
	}
	if s.expected {
		return s.withdraw()
	}
	if d, due := s.follow(); due {
		return d
	}
	if d, due := s.trial(); due {
		return d
	}
	if d, due := s.shareTrial(); due {
		return d
	}
	switch {
	case s.response.State == stateProposed && s.incident.Ended != nil:
		a := *s.response
		a.State = stateOutdated
		return decision{response: &a}
	case s.response.State == stateActing:
		return s.act()
	case s.stopUndone():
		a := *s.response
		a.State, a.By = stateActing, ""
		return decision{response: &a}
	case s.response.lasts() && s.now.Before(s.response.Until):
		return decision{at: s.response.Until}
	case s.response.lasts():
		a := *s.response
		a.end()
		return decision{response: &a}
	}
	return decision{}
}

func (s *situation) begin() decision {
	if s.incident.Ended != nil || s.policy == nil || s.policy.Mode == modeTell {
		return decision{}
	}
	if s.expected || s.sustained() < s.policy.minDuration() {
		return decision{} // the VM's node writes the incident again when it reaches the duration
	}
	a := Response{VM: s.incident.VM, Kind: s.incident.Kind, Policy: s.policy.Name, State: stateProposed, Since: s.now.UTC()}
	if a.VM == "" {
		a.Account, a.Network = s.incident.Owner, s.incident.Network
	}
	if s.previous != nil {
		a.inherit(s.previous, s.block)
	}
	if s.policy.acts(a.Kind) {
		_, again := actedOn(s.responses, s.policy.Name, s.now.Add(-countedFor))[a.target()]
		others := s.actedOnBesides(&a)
		takesOver := s.previous != nil && s.previous.State == stateActing
		if takesOver { // it hits no further VM, and grants no new deadline
			a.Since = s.previous.Since
		}
		if others+max(1, s.incident.VMs) > s.policy.MaxVMs && !again && !takesOver {
			a.Why = fmt.Sprintf("the policy has acted on %d VMs within an hour, its max_vms", others)
			if others < s.policy.MaxVMs {
				a.Why = fmt.Sprintf("the attack hits %d VMs, and the policy's max_vms allows only %d more", s.incident.VMs, s.policy.MaxVMs-others)
			}
			a.MaxVMs = s.policy.MaxVMs
		} else {
			a.State, a.Automatic = stateActing, true
			if a.Gated == 0 { // inherited gates are known by their end
				a.Until = endOf(s.now.Add(s.ahead(&a)))
			}
		}
	}
	return decision{response: &a}
}

func (s *situation) sustained() time.Duration {
	return time.Duration(s.incident.Sustained) * time.Second
}

// lasts returns how long the blocks of a response stay after the incident.
func (s *situation) lasts(a *Response) time.Duration {
	before := 0
	for id, other := range s.responses {
		if id != s.id && other.Policy == a.Policy && other.target() == a.target() && other.Taken > 0 && !other.withdrawn() &&
			!other.Since.Before(a.Since.Add(-rememberedFor)) {
			before++
		}
	}
	return s.policy.lasts(before)
}

// ahead returns how far in the future the blocks end while the incident goes on. Their end is moved whenever half of that time has passed.
// An incident about a traffic quota can go on for a month, so it gets the longest time, to write less to the log.
func (s *situation) ahead(a *Response) time.Duration {
	if incident.IsQuota(a.Kind) {
		return longestLasts
	}
	return s.lasts(a)
}

// goOn continues a response that acts: it takes the steps that are due, and moves the end of its blocks while the incident goes on.
func (s *situation) goOn() decision {
	a := *s.response
	a.Blocks = slices.Clone(a.Blocks)
	if s.incident.Ended == nil && s.anyEnded() {
		a.State = stateOver // worker.round begins a new response
		return decision{response: &a}
	}
	if by, changed := s.changedByOthers(); changed {
		a.State, a.By = stateStopped, by
		return decision{response: &a}
	}
	if s.policy == nil || s.policy.Mode == modeTell { // the policy was removed or changed since; the blocks end by themselves
		a.State = stateOver
		return decision{response: &a}
	}
	if s.incident.Ended != nil {
		a.State, a.Deadline = stateOver, time.Time{}
		a.stopWaiting()
		return decision{response: &a, ops: s.moveEnd(&a, s.incident.Ended.Add(s.lasts(&a)))}
	}
	ahead := s.ahead(&a)
	renew := a.Until.Add(-ahead / 2)
	if !s.now.Before(a.Until) { // no leader has renewed the gates of a network in time, so all VMs need new ones
		a.Gated, a.Handled = 0, nil
	}
	if !s.now.Before(renew) {
		return decision{response: &a, ops: s.moveEnd(&a, s.now.Add(ahead))}
	}
	if a.Network != "" {
		return s.gateVictims(renew)
	}
	if s.setTimes(&a) || s.explainWait(&a) {
		return decision{response: &a}
	}
	out := decision{at: renew}
	if a.OnTrial {
		if faded := a.trialBegan().Add(fadesWithin); faded.After(s.now) && faded.Before(renew) {
			out.at = faded
		}
		return out
	}
	if n := a.Taken; n < len(s.policy.Steps) {
		after, _ := s.policy.Steps[n].after()
		due := a.Since.Add(after)
		if s.policy.Steps[n].needsPackets(s.incident.Kind) && !s.looked {
			due = due.Add(packetsWait)
		}
		if due.Before(s.grace) {
			due = s.grace
		}
		if !s.now.Before(due) {
			return s.escalate(renew)
		}
		if due.Before(out.at) {
			out.at = due
		}
	}
	return out
}

// setTimes sets the times that the customer's page shows for an acting response: the deadline, and the earliest start of a trial. It
// reports whether either has changed.
func (s *situation) setTimes(a *Response) (changed bool) {
	deadline, trialFrom := time.Time{}, a.TrialFrom
	if len(s.policy.Steps) > 0 && a.Taken == 0 && !a.OnTrial {
		if after, _ := s.policy.Steps[0].after(); s.now.Before(a.Since.Add(after)) {
			deadline = a.Since.Add(after)
		}
	}
	if trialFrom.IsZero() {
		trialFrom = s.trialFrom(a)
		// The customer may have clicked long before a trial was offered, and no counter would show that the abuse goes on.
		if !trialFrom.IsZero() && !s.watched() && !s.fixed.IsZero() && trialFrom.Before(s.now) {
			trialFrom = s.now.UTC()
		}
	}
	changed = !deadline.Equal(a.Deadline) || !trialFrom.Equal(a.TrialFrom)
	a.Deadline, a.TrialFrom = deadline, trialFrom
	return changed
}

// anyEnded reports whether a block of the response has ended at the time that the policy had set, because no leader moved its end,
// or was lifted only for a grace period.
func (s *situation) anyEnded() bool {
	return slices.ContainsFunc(s.response.Blocks, func(id string) bool {
		b, known := s.block(id)
		return known && (b.State == fsm.BlockEnded && b.EndsAt.Equal(s.response.Until) || liftedForGrace(b))
	})
}

// liftedForGrace reports whether a block is over only because its grace period is longer than the time that it had left.
func liftedForGrace(b *fsm.Block) bool {
	return b.State == fsm.BlockLifted && !b.GraceUntil().IsZero() && !b.GraceUntil().Before(b.EndsAt)
}

// stopUndone reports whether the unblock that has stopped the response was undone, or replaced by a grace period.
func (s *situation) stopUndone() bool {
	if s.response.State != stateStopped || s.incident.Ended != nil {
		return false
	}
	_, changed := s.changedByOthers()
	return slices.ContainsFunc(s.response.Blocks, func(id string) bool {
		b, known := s.block(id)
		return known && b.Override != nil && (!changed || liftedForGrace(b))
	})
}

// changedByOthers reports whether somebody lifted a block of the response or changed its end. The policy then stops, because a person's
// decision takes precedence.
func (s *situation) changedByOthers() (by string, changed bool) {
	for _, id := range s.response.Blocks {
		b, known := s.block(id)
		switch {
		case !known:
			return "", true
		case b.State == fsm.BlockLifted:
			return b.LiftedBy, true
		case !b.EndsAt.Equal(s.response.Until):
			return "", true
		}
	}
	return "", false
}

// lift ends all steps of a response, and returns the ops that lift its blocks.
func (s *situation) lift(a *Response) []fsm.Op {
	ops := s.liftReplaced(a)
	for _, id := range a.Blocks {
		if b, known := s.block(id); known && !b.State.Over() {
			ops = append(ops, fsm.LiftBlock{ID: id, IfRevision: b.Revision})
		}
	}
	a.Blocks = nil
	a.end()
	return ops
}

// endOf returns a time as blocks and responses store it.
func endOf(t time.Time) time.Time { return t.UTC().Truncate(time.Second) }

// moveEnd returns the ops that let the response's blocks end at a time.
func (s *situation) moveEnd(a *Response, to time.Time) (ops []fsm.Op) {
	ids := slices.Clone(a.Blocks)
	if a.Network != "" {
		for _, b := range networkGates(s.view(), s.id, a) {
			ids = append(ids, b.ID)
		}
	}
	a.Until = endOf(to)
	for _, id := range ids {
		switch b, known := s.block(id); {
		case !known || b.State.Over():
		case b.Paused() && !a.Until.After(b.StartsAt):
			ops = append(ops, fsm.LiftBlock{ID: id, IfRevision: b.Revision})
		default:
			ops = append(ops, fsm.PatchBlock{ID: id, EndsAt: &a.Until, IfRevision: b.Revision})
		}
	}
	return ops
}
