package fsm

import (
	"context"
	"encoding/json"
	"fmt"
	"time"
)

// Question is a topic on which one node can ask another, with the types of the question (Q) and the answer (A). Both are sent as JSON; the
// code in between handles them as bytes. A node whose build does not know the topic answers the rest of the query without it.
//
// Its methods are not inlined, to save compile time.
type Question[Q, A any] string

// The questions that the agent itself answers.
const (
	AskExplain Question[Packet, Explanation] = "explain" // what the node does with a packet
	AskDrops   Question[DropsQuery, Drops]   = "drops"   // what the node dropped lately
)

// MaxQuestionBytes limits the body of one question.
const MaxQuestionBytes = 256 << 10

// Ask returns a query that asks only this question.
//
//go:noinline
func (t Question[Q, A]) Ask(q Q) Query {
	body, _ := json.Marshal(q) // never fails for plain data
	return Query{Questions: map[string][]byte{string(t): body}}
}

// Answer returns the answer in a report, nil if there is none.
func (t Question[Q, A]) Answer(r *Report) *A {
	body, ok := r.Answers[string(t)]
	if !ok {
		return nil
	}
	a := new(A)
	if err := json.Unmarshal(body, a); err != nil { // from a build with another form of the answer, which counts as no answer
		return nil
	}
	return a
}

// Answerer answers the body of a question with the body of the answer. It returns nil if it has no answer.
type Answerer func(ctx context.Context, body []byte) ([]byte, error)

// By turns a function with the question's types into an Answerer, and returns it with the topic. The function returns nil if it has no
// answer.
//
//go:noinline
func (t Question[Q, A]) By(answer func(context.Context, Q) *A) (topic string, a Answerer) {
	return string(t), func(ctx context.Context, body []byte) ([]byte, error) {
		var q Q
		if err := json.Unmarshal(body, &q); err != nil {
			return nil, fmt.Errorf("question %s: %w", string(t), err)
		}
		a := answer(ctx, q)
		if a == nil {
			return nil, nil
		}
		return json.Marshal(a)
	}
}

// The steps of Drops, and the time that they cover: fine steps for the last hour, coarse ones for the last day.
const (
	DropsFineStep   = 10 * time.Second
	DropsFineSpan   = time.Hour
	DropsCoarseStep = 5 * time.Minute
	DropsCoarseSpan = 24 * time.Hour
)

// DropsQuery asks a peer what it dropped in each step of the last hour, or of the last day.
type DropsQuery struct {
	Blocks []string // blocks to return series of, at most MaxQueryBlocks; if empty, there is one series for each reason
	Coarse bool     // coarse steps for the last day, instead of fine ones for the last hour
}

// Drops is what a peer dropped in each of its last steps.
type Drops struct {
	Step   time.Duration
	End    time.Time // of the last step, by the peer's clock; a multiple of Step
	Steps  int       // number of steps up to End, without gaps
	Series []DropSeries
}

// DropSeries has the packets dropped for a reason or a block in each step, the oldest first. It has Drops.Steps values. A series without
// any drops is left out.
type DropSeries struct {
	Reason, Block  string // exactly one is set
	Packets, Bytes []uint64
}

// Add adds a series, unless nothing was dropped. step returns the packets and bytes of each step.
func (d *Drops) Add(s DropSeries, step func(i int) (packets, bytes uint64)) {
	some := false
	for i := range d.Steps {
		packets, bytes := step(i)
		s.Packets, s.Bytes = append(s.Packets, packets), append(s.Bytes, bytes)
		some = some || packets > 0 || bytes > 0
	}
	if some {
		d.Series = append(d.Series, s)
	}
}
