package customers

import "time"

// KindFixed is the kind of the objects that hold a Fixed. Such an object has the id of the incident or block that the customer has fixed.
const KindFixed = "customer-fixed"

// Fixed records that a customer has pressed "I have fixed it". Either Incident or Block is set.
type Fixed struct {
	Account  string    `json:"account"`
	VM       string    `json:"vm,omitempty"`
	Incident string    `json:"incident,omitempty"`
	Block    string    `json:"block,omitempty"`
	Kind     string    `json:"kind"` // of the incident, or the reason of the block
	At       time.Time `json:"at"`
}

// Answer has those fields of a policy's answer to an incident that concern the customer. feature/answer writes it.
type Answer struct {
	State     string    `json:"state"`
	Blocks    []string  `json:"blocks"`
	Until     time.Time `json:"until"`      // the end of its blocks, unless a person has changed them
	Deadline  time.Time `json:"deadline"`   // of the first step, while it has not been taken
	TrialFrom time.Time `json:"trial_from"` // from when a trial is possible; zero: never
	OnTrial   bool      `json:"on_trial"`
}
