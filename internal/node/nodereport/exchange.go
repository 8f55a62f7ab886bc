// Package nodereport lets each node report its condition to the leader, so that the leader's loops need not poll the fleet. See DESIGN.md.
package nodereport

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/wan"
)

const (
	// Interval is the time between two reports of a node on which nothing changes.
	Interval   = 15 * time.Second
	askTimeout = wan.CallTimeout
)

// Options connect an Exchange with the fleet.
type Options struct {
	Node   string
	View   func() *fsm.View
	Leader func() string // "" if there is none
	Ask    func(ctx context.Context, node string, q fsm.Query) (fsm.Report, error)
	Now    func() time.Time // by the voters' clocks
	// Members tells the leader which nodes gossip takes for dead.
	Members func() []fsm.Member
	// Replied is called with the leader's reply to each report, which has the leader's clock and state hash. It must not block.
	Replied func(sent time.Time, reply fsm.Report)
}

// Section is a feature's part of the reports. Given a state, it returns the questions that each node answers in its report.
type Section func(view *fsm.View) func(node string) fsm.Query

// Always returns a Section in which all nodes answer the same questions.
func Always(q fsm.Query) Section { return While(func(*fsm.View) bool { return true }, q) }

// While is like Always, but the Section is empty while nobody needs it.
func While(needed func(*fsm.View) bool, q fsm.Query) Section {
	return func(view *fsm.View) func(string) fsm.Query {
		if !needed(view) {
			return func(string) fsm.Query { return fsm.Query{} }
		}
		return func(string) fsm.Query { return q }
	}
}

// Contribution is what a feature adds to the reports.
type Contribution struct {
	Sections []Section
	// Keys names the VMs and accounts about which this node has data; see Locate. It may be nil.
	Keys func() []Key
}

// Exchange sends this node's reports and, on the leader, keeps those of all nodes. Its methods are safe for concurrent use.
type Exchange struct {
	opts     Options
	sections []Section
	keys     []func() []Key
	wake     chan struct{} // wakes the sender

	mu       sync.Mutex
	changed  map[string]bool          // topics that have changed since this node's last report
	entries  map[string]Entry         // by node
	complete chan struct{}            // closed once this leader has heard or tried each node
	arrivals map[string]chan struct{} // by topic; see Arrivals
}

// New returns an Exchange without any feature's sections. It starts nothing.
func New(o Options) *Exchange {
	return &Exchange{
		opts: o, sections: []Section{Always(askKeys.Ask(struct{}{}))}, wake: make(chan struct{}, 1),
		changed: map[string]bool{}, entries: map[string]Entry{}, complete: make(chan struct{}), arrivals: map[string]chan struct{}{},
	}
}

// Add adds a feature's contribution. It must be called before Send and Collect.
func (x *Exchange) Add(c Contribution) {
	x.sections = append(x.sections, c.Sections...)
	if c.Keys != nil {
		x.keys = append(x.keys, c.Keys)
	}
}

// Answers returns the functions that answer the calls of other Exchanges, by topic.
func (x *Exchange) Answers() map[string]fsm.Answerer {
	answers := map[string]fsm.Answerer{}
	add := func(topic string, a fsm.Answerer) { answers[topic] = a }
	add(deliver.By(x.receive))
	add(askKeys.By(x.ownKeys))
	add(Locate.By(func(_ context.Context, keys []Key) *Located { return x.locate(keys) }))
	return answers
}

// join returns a function that puts the questions of several sections into one query.
func join(view *fsm.View, sections []Section) func(node string) fsm.Query {
	var parts []func(string) fsm.Query
	for _, section := range sections {
		parts = append(parts, section(view))
	}
	return func(node string) fsm.Query {
		all := fsm.Query{Questions: map[string][]byte{}}
		for _, part := range parts {
			maps.Copy(all.Questions, part(node).Questions)
		}
		return all
	}
}
