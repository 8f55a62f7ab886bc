package response

import (
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// States of a response.
const (
	stateProposed = "proposed" // somebody has to accept it
	stateActing   = "acting"
	stateOver     = "over"     // the incident has ended; the blocks end by themselves
	stateStopped  = "stopped"  // somebody declined it, or lifted one of its blocks
	stateRefused  = "refused"  // a block is not possible, for example because the VM is protected
	stateOutdated = "outdated" // the incident ended, or its policy changed, before anybody accepted the proposal
)

// Response records what a policy did, or proposes to do, about one incident.
type Response struct {
	VM string `json:"vm"`
	// Account is set if the incident is about all VMs of an account together.
	Account string    `json:"account,omitempty" doc:"Account, if the incident is about all VMs of an account together"`
	Kind    string    `json:"kind" doc:"Of the incident"`
	Policy  string    `json:"policy"`
	State   string    `json:"state" enum:"proposed,acting,over,stopped,refused,outdated"`
	Since   time.Time `json:"since" doc:"When it was proposed or, if it acts, when it began to act"`
	By      string    `json:"by,omitempty" doc:"Who accepted or stopped it"`
	Why     string    `json:"why,omitempty" hide:"quotes" doc:"Why it is only proposed or is refused, or why a step was left out"`
	Until   time.Time `json:"until,omitzero" doc:"When its blocks end if the incident does not go on"`
	Taken   int       `json:"taken,omitempty" doc:"How many steps of the policy were taken"`
	Blocks  []string  `json:"blocks,omitempty" nullable:"false" doc:"Ids of its blocks"`
	// SynProxy and InForce are cleared at the time Until.
	SynProxy []wire.Port           `json:"syn_proxy,omitempty" nullable:"false" doc:"Ports at which the VM's node answers connection requests for it"`
	InForce  []feature.StepInForce `json:"in_force,omitempty" nullable:"false" doc:"Steps in force that are not blocks"`

	Deadline  time.Time   `json:"deadline,omitzero" doc:"When the first step is taken, while that is still to come"`
	OnTrial   bool        `json:"on_trial,omitempty" doc:"The customer has said that they have fixed it, so no step is in force until the abuse returns"`
	Trials    []time.Time `json:"trials,omitempty" nullable:"false" doc:"When its trials began"`
	TrialFrom time.Time   `json:"trial_from,omitzero" doc:"From when the customer can have a trial; missing if they can't"`

	Recommended bool `json:"recommended,omitempty" doc:"The policy is that of the recommended configuration, and not one of the fleet's"`

	Automatic  bool              `json:"automatic,omitempty" doc:"It began to act without approval"`
	MaxVMs     int               `json:"max_vms,omitempty" doc:"The policy's max_vms, if that is why it was only proposed"`
	TakenSteps []string          `json:"taken_steps,omitempty" nullable:"false" doc:"The steps that were taken, as the policy had them then"`
	Restarts   int               `json:"restarts,omitempty" doc:"How many earlier responses to the incident it has replaced"`
	Replaced   map[string]uint64 `json:"replaced,omitempty" doc:"Blocks of those responses, with their revisions. They are lifted once this one has taken its steps"`

	// The gates of a network can be too many for Blocks. See network.go.
	Network   string `json:"network,omitempty" doc:"Prefix, if the incident is an attack on a network. Each attacked VM gets a gate, which blocks does not list"`
	Gated     int    `json:"gated,omitempty" doc:"How many VMs of the network it has given a gate"`
	Waiting   int    `json:"waiting,omitempty" doc:"How many more get one when somebody starts the response again"`
	GateLimit int    `json:"gate_limit,omitempty" doc:"For how many VMs people have approved gates; in a suggestion, for how many after the caller's start"`
	Handled   []byte `json:"handled,omitempty" doc:"Which of the incident's victims it has given a gate: one bit for each, the lowest first"`
}

// policyIn returns the response's policy, or nil if that was removed. own are the fleet's policies.
func (a *Response) policyIn(own []NamedPolicy) *NamedPolicy {
	if a.Recommended {
		return find(recommendedPolicies(), a.Policy)
	}
	return find(own, a.Policy)
}

// lasts reports whether the response has effects that, unlike blocks, do not end by themselves.
func (a *Response) lasts() bool { return len(a.SynProxy)+len(a.InForce) > 0 }

// end clears the effects that do not end by themselves.
func (a *Response) end() { a.SynProxy, a.InForce = nil, nil }

// target returns the VM or account that the response blocks, or the network whose VMs it protects.
func (a *Response) target() wire.Target {
	return wire.Target{VM: a.VM, Account: a.Account, Prefix: a.Network}
}

// open reports whether the response waits for a decision, or still follows its incident.
func (a *Response) open() bool { return a.State == stateProposed || a.State == stateActing }

// responses returns all responses of a state by the ids of their incidents.
func responses(view *fsm.View) map[string]Response {
	out := map[string]Response{}
	for o, a := range kindResponse.All(view) {
		out[o.ID] = a
	}
	return out
}

// actedOn returns the targets on which a policy has acted by itself since a time, and for how many VMs each counts. A response counts from
// the time at which it begins to act, although its first step may still wait for the packets of the attack.
func actedOn(all map[string]Response, policy string, since time.Time) map[wire.Target]int {
	on := map[wire.Target]int{}
	for _, a := range all {
		acts := a.Taken > 0 || a.State == stateActing
		if acts && a.Policy == policy && a.By == "" && !a.Since.Before(since) {
			on[a.target()] = max(on[a.target()], a.Gated, 1)
		}
	}
	return on
}

// actedOnBesides returns how many VMs count towards the policy's max_vms, without those of a response's target.
func (s *situation) actedOnBesides(a *Response) (vms int) {
	for target, n := range actedOn(s.responses, s.policy.Name, s.now.Add(-countedFor)) {
		if target != a.target() {
			vms += n
		}
	}
	return vms
}
