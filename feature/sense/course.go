package sense

import (
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
)

// Details has the facts about an incident that the list of incidents does not show. They are stored in the replicated state with the
// incident, so they are small and bounded.
type Details struct {
	Course *Course `json:"course,omitempty"`
	Seen   *Seen   `json:"seen,omitempty" doc:"What a look at its packets has shown"`
	Blocks []Held  `json:"blocks,omitempty" doc:"Blocks that were in force on the VM during the incident"`

	Log        []LogLine `json:"log,omitempty" doc:"Lines that the kernel and the agent of the VM's nodes logged during the incident; only with the role operator"`
	LogCut     bool      `json:"log_cut,omitempty" doc:"Lines in the middle were left out, because there were too many"`
	LogProblem string    `json:"log_problem,omitempty" doc:"Why the kernel's log is missing"`
}

// Record is an incident as it is stored.
type Record struct {
	incident.Incident
	Details
}

// summary returns what the incident's packets have shown, nil if nobody has seen any.
func (r *Record) summary() *incident.Summary {
	if r.Seen == nil {
		return nil
	}
	return r.Seen.Summary
}

// copied returns a copy that does not change while it is encoded.
func (r *Record) copied() Record {
	c := *r
	c.Blocks, c.Log = slices.Clone(r.Blocks), slices.Clone(r.Log)
	if r.Course != nil {
		c.Course = &Course{Every: r.Course.Every, Values: slices.Clone(r.Course.Values), Passed: slices.Clone(r.Course.Passed)}
	}
	return c
}

// Course has the values of an incident over time.
type Course struct {
	Every  int       `json:"every" doc:"Seconds from one value to the next; the first value is from the beginning of the incident"`
	Values []float64 `json:"values" nullable:"false" doc:"The highest value in each of these spans, including what blocks discarded; -1 if it is not known, as while the VM moved"`
	Passed []float64 `json:"passed,omitempty" nullable:"false" doc:"The part of each value that blocks let through; missing if they let everything through"`
}

// maxCourse is the largest number of values. When there are more, each pair of neighbours is merged into one.
const maxCourse = 120

// add records a value that was measured some time after the beginning of the incident, and the part of it that blocks let through.
func (c *Course) add(after time.Duration, value, passed float64) {
	c.Every = max(1, c.Every)
	after = max(0, after).Round(tick) // it is negative if the clock was set back; and readings come some milliseconds early or late
	at := int(after/time.Second) / c.Every
	for at >= maxCourse {
		c.Values, c.Passed, c.Every, at = halved(c.Values), halved(c.Passed), 2*c.Every, at/2
	}
	if passed < value && c.Passed == nil {
		c.Passed = append([]float64{}, c.Values...) // must not be nil, even if there are no values yet
	}
	enter(&c.Values, at, value)
	if c.Passed != nil {
		enter(&c.Passed, at, passed)
	}
}

// enter stores a value at an index, unless a higher one is there.
func enter(values *[]float64, at int, value float64) {
	for len(*values) <= at {
		*values = append(*values, -1)
	}
	(*values)[at] = max((*values)[at], float64(int64(value)))
}

// halved keeps the higher value of each pair of neighbours.
func halved(values []float64) (half []float64) {
	for pair := range slices.Chunk(values, 2) {
		half = append(half, slices.Max(pair))
	}
	return half
}

// Held is a block that was in force on the VM during an incident.
type Held struct {
	Block  string    `json:"block" doc:"Its id"`
	Kind   string    `json:"kind"`
	Reason string    `json:"reason"`
	By     string    `json:"by"`
	Since  time.Time `json:"since"`
}

// maxHeld is the largest number of blocks that an incident names.
const maxHeld = 8

// note adds the blocks that are in force on the VM now.
func (d *Details) note(blocks []*fsm.Block) {
	for _, b := range blocks {
		known := slices.ContainsFunc(d.Blocks, func(h Held) bool { return h.Block == b.ID })
		if !known && len(d.Blocks) < maxHeld {
			d.Blocks = append(d.Blocks, Held{Block: b.ID, Kind: string(b.Kind), Reason: b.Reason, By: b.Actor, Since: b.Since()})
		}
	}
}
