package nodereport

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/sender"
)

const (
	// checkEvery is how often the leader looks for missing reports.
	checkEvery   = 5 * time.Second
	overdueAfter = Interval + askTimeout
	retryEvery   = 10 * time.Second // for a node that does not answer
)

// Entry is what the leader knows of a node.
type Entry struct {
	// Report is the node's last report, nil if this leader has had none. It must not be changed.
	Report *fsm.Report
	// Questions are those that Report answers, by topic.
	Questions map[string][]byte
	// SilentSince is when the node stopped answering, by the voters' clocks. If it is not zero, Report is outdated, and Err has the cause.
	SilentSince time.Time
	Err         error

	keys    *[]Key    // sorted; nil if the node has named none
	updated time.Time // when a report came or a call failed
}

// Current returns true if the node has reported, and no call to it has failed since. Otherwise its condition is unknown.
func (e Entry) Current() bool { return e.Report != nil && e.Err == nil }

// keep stores a node's report, unless a later one has overtaken it. A much earlier time means that the node's clock was set back.
func (x *Exchange) keep(node string, report *fsm.Report, questions map[string][]byte) {
	keys := askKeys.Answer(report)
	x.mu.Lock()
	defer x.mu.Unlock()
	if known := x.entries[node]; known.Current() && report.At.Before(known.Report.At) && known.Report.At.Sub(report.At) < Interval {
		return
	}
	x.entries[node] = Entry{Report: report, Questions: questions, keys: keys, updated: time.Now()}
}

// receive keeps a report that a node has sent.
func (x *Exchange) receive(ctx context.Context, e envelope) *struct{} {
	if n, known := x.opts.View().Node(e.Node); !known || !n.Member() || !sender.MaySpeakFor(ctx, e.Node) {
		return nil
	}
	e.Report.Node = e.Node
	x.keep(e.Node, &e.Report, e.Questions)
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, topic := range e.Changed {
		loop.Wake(x.arrivals[topic])
	}
	return nil
}

// Collect runs while this node leads. It asks each node once, and then only those whose reports do not come.
func (x *Exchange) Collect(ctx context.Context) error {
	x.mu.Lock()
	clear(x.entries)
	complete := x.complete
	x.mu.Unlock()
	x.fetch(ctx, x.overdue(), x.sections)
	close(complete)
	for loop.SleepUntilTick(ctx, checkEvery) {
		x.fetch(ctx, x.overdue(), x.sections)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.complete = make(chan struct{}) // the entries stay for the loops that have not ended yet
	return nil
}

// overdue returns the nodes that the leader must ask. It also forgets retired nodes.
func (x *Exchange) overdue() (nodes []string) {
	view, dead := x.opts.View(), map[string]bool{}
	for _, m := range x.opts.Members() {
		dead[m.ID] = !m.Alive
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for n := range view.Members() {
		e, maxAge := x.entries[n.ID], overdueAfter
		switch {
		case e.Err != nil:
			maxAge = retryEvery
		case dead[n.ID]:
			maxAge = checkEvery
		}
		if time.Since(e.updated) >= maxAge {
			nodes = append(nodes, n.ID)
		}
	}
	maps.DeleteFunc(x.entries, func(id string, _ Entry) bool {
		n, known := view.Node(id)
		return !known || !n.Member()
	})
	return nodes
}

// fetch asks nodes for their reports, all at the same time.
func (x *Exchange) fetch(ctx context.Context, nodes []string, sections []Section) {
	if len(nodes) == 0 {
		return
	}
	queryFor, began := join(x.opts.View(), sections), time.Now()
	var calls sync.WaitGroup
	for _, node := range nodes {
		query := queryFor(node)
		calls.Go(func() {
			switch report, err := x.ask(ctx, node, query); {
			case err == nil:
				x.keep(node, &report, query.Questions)
			case ctx.Err() == nil:
				x.markSilent(node, began, err)
			}
		})
	}
	calls.Wait()
}

// markSilent notes a failed call, unless the node has reported since the call began.
func (x *Exchange) markSilent(node string, began time.Time, err error) {
	now := x.opts.Now()
	x.mu.Lock()
	defer x.mu.Unlock()
	e := x.entries[node]
	if e.updated.After(began) {
		return
	}
	if e.Err == nil {
		e.SilentSince = now
	}
	e.Err, e.updated = err, time.Now()
	x.entries[node] = e
}

// Latest returns an entry for each member, with the answers to a section. On the leader, it first fetches new reports from the nodes in
// refresh and from nodes whose report lacks the section, unless they are silent. On any other node, it fetches the reports of all members.
func (x *Exchange) Latest(ctx context.Context, section Section, refresh ...string) map[string]Entry {
	leads := x.opts.Leader() == x.opts.Node
	if leads {
		select {
		case <-x.completed():
		case <-ctx.Done():
		}
	}
	refresh = slices.Sorted(slices.Values(refresh))
	view := x.opts.View()
	queryFor, entries := section(view), x.ofMembers()
	var ask []string
	for node, e := range entries {
		_, named := slices.BinarySearch(refresh, node)
		outdated := named || !e.covers(queryFor(node))
		if !leads || outdated && e.Err == nil {
			ask = append(ask, node)
		}
	}
	if len(ask) == 0 {
		return entries
	}
	x.fetch(ctx, ask, append(slices.Clip(x.sections), section))
	if leads {
		x.awaitIndex(ctx, slices.Compact(refresh), view.Index())
	}
	return x.ofMembers()
}

// awaitIndex asks nodes again, for up to a second, while their reports are from before a log index. The leader applies an entry a moment
// before the others do.
func (x *Exchange) awaitIndex(ctx context.Context, nodes []string, index uint64) {
	for pause := 50 * time.Millisecond; pause < time.Second/2; pause *= 2 {
		entries := x.ofMembers()
		nodes = slices.DeleteFunc(nodes, func(node string) bool { return !entries[node].Current() || entries[node].Report.Applied >= index })
		if len(nodes) == 0 || !loop.Sleep(ctx, pause) {
			return
		}
		x.fetch(ctx, nodes, x.sections)
	}
}

// covers reports whether the node was asked about all topics of a query.
func (e Entry) covers(q fsm.Query) bool {
	for topic := range q.Questions {
		if _, asked := e.Questions[topic]; !asked {
			return false
		}
	}
	return true
}

func (x *Exchange) completed() <-chan struct{} {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.complete
}

func (x *Exchange) ofMembers() map[string]Entry {
	x.mu.Lock()
	defer x.mu.Unlock()
	all := make(map[string]Entry, len(x.entries))
	for n := range x.opts.View().Members() {
		all[n.ID] = x.entries[n.ID]
	}
	return all
}

// Applied returns the log index in a node's last report, 0 if this leader has had none. It does not block.
func (x *Exchange) Applied(node string) uint64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	if report := x.entries[node].Report; report != nil {
		return report.Applied
	}
	return 0
}

// Answers returns the answers to a question in the current reports, by node.
func Answers[Q, A any](entries map[string]Entry, question fsm.Question[Q, A]) map[string]*A {
	answers := map[string]*A{}
	for node, e := range entries {
		if !e.Current() {
			continue
		}
		if a := question.Answer(e.Report); a != nil {
			answers[node] = a
		}
	}
	return answers
}

// Arrivals returns a channel that gets a value when a node has reported early because of a topic; see Changed. Each topic has one reader.
func (x *Exchange) Arrivals(topic string) chan struct{} {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.arrivals[topic] == nil {
		x.arrivals[topic] = make(chan struct{}, 1)
	}
	return x.arrivals[topic]
}
