package feature

import (
	"context"
	"iter"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// Step is a kind of step that a feature adds to policies, which say what follows an incident. feature/response carries policies out, and
// has the steps that block.
type Step struct {
	// Kind is one word in lower case: "move" in the step "+1m move node-7". The text behind it is the parameter, "" if there is none.
	Kind string
	// Help says in one sentence what the step does and what its parameter is.
	Help string
	// Check returns an error if the parameter is wrong. A policy with such a step is refused.
	Check func(parameter string) error
	// Take is called on the leader when the step is due, and again if the leader fails before it has noted that. It must return within
	// seconds. An error says why the step is not possible for this VM: the policy leaves it out and goes on with the next one.
	Take func(ctx context.Context, incident, vm, parameter string) error
}

// StepInForce is a step that a policy has taken for a VM.
type StepInForce struct {
	Kind      string `json:"kind"`
	Parameter string `json:"parameter,omitempty"`
}

// StepsInForce iterates over the VMs for which a step of this kind is in force, with its parameter. It is in force from the call of Take
// until some time after the incident, as the policy says, or until somebody stops the policy. A feature whose step has a lasting effect
// ends that effect when the VM is no longer among these.
func StepsInForce(view *fsm.View, kind string) iter.Seq2[string, string] {
	return func(yield func(vm, parameter string) bool) {
		for s := range TakenSteps(view, kind) {
			if !yield(s.VM, s.Parameter) {
				return
			}
		}
	}
}

// TakenStep is a step that is in force, with the incident that it follows.
type TakenStep struct{ Incident, VM, Parameter string }

// TakenSteps is StepsInForce with the incidents.
func TakenSteps(view *fsm.View, kind string) iter.Seq[TakenStep] {
	return func(yield func(TakenStep) bool) {
		for o, a := range shared.Responses.All(view) {
			for _, s := range a.InForce {
				if s.Kind == kind && !yield(TakenStep{o.ID, a.VM, s.Parameter}) {
					return
				}
			}
		}
	}
}
