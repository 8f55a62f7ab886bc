package usage

import (
	"time"

	"github.com/palisade/palisade/fsm"
)

// Span selects the connections of a VM in a period, by the voters' clocks.
type Span struct {
	VM       string
	Kind     string // the kind of incident whose connections are meant: guessing, mail or scan
	From, To time.Time
	// Blocked says that a block drops these connections. Connections to a server that does not answer are counted only once a minute, so
	// the number of all unanswered connections is then used if it is higher.
	Blocked bool
	// Past asks also for Activity.Days, and for the steps from before the start of the agent.
	Past bool `json:",omitempty"`
}

// Activity is what a node has counted in a Span. It knows the last 24 hours.
type Activity struct {
	Steps   []Step  // those that overlap the span and were counted, the oldest first
	Ceiling float64 // of the kind for this VM, in connections a second; 0 if the kind is switched off
	Days    []Day   `json:",omitempty"` // of the last five weeks, whoever owned the VM then
}

// DayLength is the length of a Day.
const DayLength = 24 * time.Hour

// Day is what one node has counted of a VM on a day in UTC.
type Day struct {
	Begin   time.Time
	Counted time.Duration
	Peak    float64 // connections in the busiest minute
}

// Step has the connections that a VM began in some seconds or minutes.
type Step struct {
	Begin, End time.Time
	Count      float64
}

// AskActivity asks a node for the activity in each span.
const AskActivity fsm.Question[[]Span, []Activity] = "activity"
