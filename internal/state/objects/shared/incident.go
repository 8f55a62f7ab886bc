package shared

import (
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects"
)

// Incidents are written by feature/sense, feature/quota and feature/report. They are private, because they have lines of nodes' logs.
var Incidents = objects.Declare(objects.Spec[incident.Incident]{
	Name:   incident.Object,
	Limit:  incident.MaxObjects,
	Access: objects.Access{Private: true},
	Owner:  func(_ string, i *incident.Incident) objects.Owner { return objects.Owner{VM: i.VM, Account: i.Owner} },
})

// HasOpenCase reports whether a VM has a confirmed abuse case that is still open.
func HasOpenCase(view *fsm.View, vm string) bool {
	for _, i := range Incidents.Each(Incidents.OfVM(view, vm)) {
		if i.Case != nil && i.Ended == nil && i.Founded() {
			return true
		}
	}
	return false
}

// IncidentKinds returns the ids of all kinds of incidents.
func IncidentKinds() (ids []string) {
	for _, kind := range incident.AllKinds() {
		ids = append(ids, kind.ID)
	}
	return ids
}

// Thresholds has, by the kind of incident, the value at which traffic becomes an incident.
type Thresholds = map[string]float64

// ThresholdSets has the thresholds of the fleet, of accounts and of VMs. feature/sense writes them.
var ThresholdSets = objects.Declare(objects.Spec[Thresholds]{
	Name:      "ceilings",
	Limit:     25_000,
	Owner:     objects.OwnerInID[Thresholds],
	Lifecycle: objects.Lifecycle{FollowsReinstall: true, EndsWithVM: true, EndsOnSale: true},
	Restore: &objects.Restore[Thresholds]{
		Title: func(_ string, _ *Thresholds, o objects.Owner) string { return "the set of thresholds of " + o.String() },
		Rules: objects.RestoreRules{CustomersOnly: true},
	},
})

// Policy says what follows an incident of a VM, of an account, or of anybody.
type Policy struct {
	VM      string       `json:"vm,omitempty"`
	Account string       `json:"account,omitempty"`
	On      []string     `json:"on,omitempty"` // kinds of incidents
	Mode    string       `json:"mode,omitempty"`
	Steps   []PolicyStep `json:"steps,omitempty"`
	// MinDuration is how long the traffic of an incident must keep up before the policy responds.
	MinDuration string `json:"min_duration,omitempty"`
}

// PolicyStep is a step of a Policy.
type PolicyStep struct {
	Kind       string `json:"kind"`
	PublicOnly bool   `json:"public_only,omitempty"`
}

// Policies are written by feature/response.
var Policies = objects.Declare(objects.Spec[Policy]{
	Name: "policy",
	Owner: func(_ string, p *Policy) objects.Owner {
		return objects.Owner{VM: p.VM, Account: p.Account, Restricts: p.VM != "" && p.Mode != "tell" && len(p.Steps) > 0}
	},
	Lifecycle: objects.Lifecycle{FollowsReinstall: true, EndsWithVM: true, EndsOnSale: true},
	Restore: &objects.Restore[Policy]{
		Title: func(id string, _ *Policy, o objects.Owner) string { return "policy " + id + " of " + o.String() },
		Rules: objects.RestoreRules{CustomersOnly: true, Ignored: []string{"generation", "warning"}, Advice: repeatChange},
	},
})

// Response is what a policy did, or proposes to do, about one incident.
type Response struct {
	VM        string    `json:"vm"`
	Account   string    `json:"account,omitempty"` // set if the incident is about all VMs of this account
	Kind      string    `json:"kind"`              // of the incident
	Policy    string    `json:"policy"`
	State     string    `json:"state"`
	Since     time.Time `json:"since"`
	By        string    `json:"by,omitempty"`
	Why       string    `json:"why,omitempty"`
	Until     time.Time `json:"until,omitzero"`  // the end of its blocks, unless a person has changed them
	Taken     int       `json:"taken,omitempty"` // the number of steps
	Blocks    []string  `json:"blocks,omitempty"`
	Deadline  time.Time `json:"deadline,omitzero"` // of the first step, while it has not been taken
	OnTrial   bool      `json:"on_trial,omitempty"`
	TrialFrom time.Time `json:"trial_from,omitzero"` // from when a trial is possible; zero: never
	// Network is set if the incident is an attack on a network. Waiting is the number of its VMs that a limit keeps from getting a gate.
	Network string `json:"network,omitempty"`
	Waiting int    `json:"waiting,omitempty"`
	// InForce are the taken steps of the kinds that features add.
	InForce []struct {
		Kind      string `json:"kind"`
		Parameter string `json:"parameter,omitempty"`
	} `json:"in_force,omitempty"`
}

// ResponseName is the name of Responses.
const ResponseName = "answer"

// Responses have the ids of their incidents. feature/response writes them.
var Responses = objects.Declare(objects.Spec[Response]{
	Name:  ResponseName,
	Limit: incident.MaxObjects,
	Owner: func(_ string, a *Response) objects.Owner { return objects.Owner{VM: a.VM, Account: a.Account} },
})
