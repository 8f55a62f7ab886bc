// Package featuretest gives the tests of features a node that is wired as the agent does it.
package featuretest

import (
	"cmp"
	"context"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/nodereport"
)

// Fleet is the replicated state and the other nodes, such as an apitest.Fleet.
type Fleet interface {
	View() *fsm.View
	Watch(from uint64) *fsm.Watcher
	Propose(ctx context.Context, c fsm.Command) (fsm.Result, error)
	Ask(ctx context.Context, node string, q fsm.Query) (fsm.Report, error)
}

// Node returns n as a healthy member of a fleet, without guests. It keeps what n has already, and its id is n1 unless n has one.
func Node(f Fleet, n feature.Node) feature.Node {
	caughtUp := make(chan struct{})
	close(caughtUp)
	n.ID, n.Log = cmp.Or(n.ID, "n1"), cmp.Or(n.Log, slog.New(slog.DiscardHandler))
	n.Metrics, n.CaughtUp = cmp.Or[prometheus.Registerer](n.Metrics, prometheus.NewRegistry()), cmp.Or(n.CaughtUp, caughtUp)
	n.View, n.Watch = f.View, f.Watch
	if n.Propose == nil {
		n.Propose = f.Propose
	}
	if n.Ask == nil {
		n.Ask = f.Ask
	}
	if n.Now == nil {
		n.Now = time.Now
	}
	n.Extras = slices.Concat(n.Extras, feature.Extras{ // feature.Find returns the first one of a type
		feature.Clock{ConfirmedNow: func() (time.Time, bool) { return n.Now(), true }},
		feature.Responding{Steps: func() []feature.Step { return nil }},
	})
	if n.Reports == nil { // without a leader it asks the nodes at each reading, so tests need not wait for reports
		n.Reports = nodereport.New(nodereport.Options{Node: n.ID, View: n.View, Ask: n.Ask, Now: n.Now, Leader: func() string { return "" }})
	}
	if n.Doubt == nil {
		n.Doubt = func() string { return "" }
	}
	if n.Voters == nil {
		n.Voters = func() []string { return []string{n.ID} }
	}
	if n.Guests == nil {
		n.Guests = func() iter.Seq2[string, []fsm.NIC] { return maps.All(map[string][]fsm.NIC{}) }
	}
	if n.Publish == nil {
		n.Publish = func(*feature.Samples) {}
	}
	return n
}

// Answer answers a query as an agent with these answerers would. Unlike those of an apitest.Member, they may call Propose and Ask.
func Answer(ctx context.Context, answers map[string]fsm.Answerer, q fsm.Query) fsm.Report {
	r := fsm.Report{Answers: map[string][]byte{}}
	for topic, body := range q.Questions {
		if answer := answers[topic]; answer != nil {
			if data, err := answer(ctx, body); err == nil && data != nil {
				r.Answers[topic] = data
			}
		}
	}
	return r
}
