package response

import (
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// PolicyPreview is the body of POST /v1/policies/{id}/preview.
type PolicyPreview struct {
	Incidents []Would `json:"incidents" nullable:"false" doc:"Incidents of the last days to which this policy applies, the oldest first"`
	Others    int     `json:"others" doc:"How many other incidents there were"`

	Conflicts []PolicyConflict `json:"conflicts,omitempty" nullable:"false" doc:"Policies that would hide it, or that it would hide. It is refused unless replace names them all"`
	HiddenBy  []PolicyOverlap  `json:"hidden_by,omitempty" nullable:"false" doc:"Policies for the same VMs that would respond to some of its kinds in its place"`
}

// Would says what a policy would have done about one incident.
type Would struct {
	Incident string       `json:"incident"`
	Kind     string       `json:"kind"`
	VM       string       `json:"vm"`
	Name     string       `json:"name"`
	Account  string       `json:"account,omitempty" doc:"Account, if the incident is about all VMs of an account together"`
	Began    time.Time    `json:"began"`
	Ended    *time.Time   `json:"ended,omitempty"`
	Proposed string       `json:"proposed,omitempty" doc:"Why it would only have proposed the blocks"`
	Refused  string       `json:"refused,omitempty" hide:"quotes" doc:"Why the blocks are not possible"`
	Blocks   []WouldBlock `json:"blocks" nullable:"false"`
}

// WouldBlock is a block that a policy would have put on a VM.
type WouldBlock struct {
	Step  int        `json:"step" doc:"Number of the step, from 1"`
	From  time.Time  `json:"from"`
	Until *time.Time `json:"until,omitempty" doc:"Missing while the incident is open"`
}

// preview applies p, which is one of all, to the incidents since a time. It does not consider that blocks may end an incident earlier, or
// that a limit may drop nothing.
func preview(view *fsm.View, all []NamedPolicy, p *NamedPolicy, since, now time.Time) PolicyPreview {
	out, past := PolicyPreview{Incidents: []Would{}}, map[string]Response{}
	for o, found := range shared.Incidents.All(view) {
		if found.Ended != nil && found.Ended.Before(since) {
			continue
		}
		if chosen := choose(all, view, &found); chosen == nil || chosen.Name != p.Name {
			out.Others++
			continue
		}
		w := Would{Incident: o.ID, Kind: found.Kind, VM: found.VM, Began: found.Began, Ended: found.Ended, Blocks: []WouldBlock{}}
		if vm, known := view.VM(found.VM); known {
			w.Name = vm.Name
		} else if found.VM == "" {
			w.Account, w.Name = found.Owner, found.Network
		}
		began := situation{id: o.ID, incident: &incident.Incident{VM: found.VM, Owner: found.Owner, Kind: found.Kind}, policy: p,
			responses: past, now: found.Began}
		began.incident.Network, began.incident.VMs = found.Network, found.VMs
		began.incident.Sustained, began.expected = sustained(&found, now), isExpected(view, o, &found)
		began.seen, began.looked = incident.Packets(o)
		if d := began.begin(); d.response != nil {
			w.Proposed = d.response.Why
			if d.response.State == stateProposed && w.Proposed == "" {
				w.Proposed = "the mode is " + modePropose
			}
			w.takeSteps(view, &began, d.response, now)
			if d.response.State == stateActing && len(w.Blocks) > 0 {
				d.response.Taken, d.response.Gated = len(w.Blocks), found.VMs // counts for max_vms
				past[o.ID] = *d.response
			}
		}
		out.Incidents = append(out.Incidents, w)
	}
	return out
}

// sustained returns for how many seconds an incident's traffic kept up. The stored value is final only once the incident has ended.
func sustained(found *incident.Incident, now time.Time) int {
	switch {
	case found.Ended == nil:
		return max(found.Sustained, int((now.Sub(found.Began) - fadesWithin).Seconds()))
	case found.Sustained == 0:
		return estimateSustained(found)
	}
	return found.Sustained
}

func (w *Would) whom() string {
	if w.Kind == incident.Spread {
		return w.Name
	}
	return (&incident.Incident{VM: w.VM, Name: w.Name, Owner: w.Account}).Whom()
}

func (w *Would) takeSteps(view *fsm.View, s *situation, a *Response, now time.Time) {
	end := now
	if w.Ended != nil {
		end = *w.Ended
	}
	for i := range s.policy.Steps {
		step := &s.policy.Steps[i]
		after, _ := step.after() // was checked
		from := w.Began.Add(s.policy.minDuration() + after)
		if from.After(end) {
			break
		}
		switch {
		case step.leftOut(w.Kind), a.Network != "" && i > 0:
			continue
		case a.Network != "": // VMs that can't have a gate are left out one by one
		case step.isBlock():
			op, invalid := step.block(a.target(), w.Kind)
			if invalid != nil {
				w.Refused = invalid.Detail
				return
			}
			if refused := refusal(view, op); refused != nil {
				w.Refused = refused.Error()
				return
			}
		case a.Account != "", !step.added() && len(step.attacked(s.seen)) == 0 && len(step.sources(view, s.seen)) == 0:
			continue // the policy leaves the step out: it is for single VMs, or no source is proven, or no attacked port is known
		}
		b := WouldBlock{Step: i + 1, From: from}
		if w.Ended != nil {
			b.Until = new(w.Ended.Add(s.lasts(a)))
		}
		w.Blocks = append(w.Blocks, b)
	}
}
