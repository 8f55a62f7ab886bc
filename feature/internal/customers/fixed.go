package customers

import "time"

// Fixed records that a customer has pressed "I have fixed it". Either Incident or Block is set.
type Fixed struct {
	Account  string    `json:"account"`
	VM       string    `json:"vm,omitempty"`
	Incident string    `json:"incident,omitempty"`
	Block    string    `json:"block,omitempty"`
	Kind     string    `json:"kind"` // of the incident, or the reason of the block
	At       time.Time `json:"at"`
}
