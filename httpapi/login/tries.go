package login

import (
	"time"

	"github.com/palisade/palisade/fsm"
)

// AskTries asks the leader to count login tries for the whole fleet, so that nobody gets more tries by using several nodes.
const AskTries fsm.Question[Tries, TriesLeft] = "login tries"

// Tries has the limits that a login try counts against. Their keys are hashed, because they contain the user names that people typed, and
// somebody may have typed a password there.
type Tries struct {
	Limits map[string]Limit `json:"limits"`
	Return bool             `json:"return,omitempty"` // take back tries that were counted, because the login succeeded
}

// TriesLeft is the answer to Tries.
type TriesLeft struct {
	Wait time.Duration `json:"wait"` // until the next try is allowed; 0 if this one was
}
