// Package stored asks the fleet about the files of a durable store. Each node answers for its own files, and for its copies of those whose
// origin is down or retired. The asker takes one answer for each origin, so nothing counts twice.
package stored

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/fanout"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/node/nodereport"
)

// fromCopy is an answer that was made from a copy.
type fromCopy[A any] struct {
	Newest int64 `json:"newest"`
	Answer *A    `json:"answer"`
}

// copiesQuestion names the origins that have not answered, although the holders may take them for alive.
type copiesQuestion[Q any] struct {
	Question Q        `json:"question"`
	Silent   []string `json:"silent"`
}

// aboutCopies returns the question that is sent along with another one.
func aboutCopies[Q, A any](question fsm.Question[Q, A]) fsm.Question[copiesQuestion[Q], map[string]fromCopy[A]] {
	return fsm.Question[copiesQuestion[Q], map[string]fromCopy[A]](question + "_copies")
}

// Serve adds to answers the functions that answer a question. answer returns nil if it can't read the files.
func Serve[Q, A any](answers map[string]fsm.Answerer, s *filestore.Store, question fsm.Question[Q, A], answer func(*filestore.Dir, Q) *A) {
	add := func(topic string, a fsm.Answerer) { answers[topic] = a }
	add(question.By(func(_ context.Context, q Q) *A {
		own, err := s.Own()
		if err != nil {
			return nil
		}
		return answer(own, q)
	}))
	add(aboutCopies(question).By(func(_ context.Context, q copiesQuestion[Q]) *map[string]fromCopy[A] {
		orphans, _ := s.Orphans(q.Silent...) // other holders answer for a copy that can't be read
		all := map[string]fromCopy[A]{}
		for origin, d := range orphans {
			all[origin] = fromCopy[A]{Newest: d.Newest(), Answer: answer(d, q.Question)}
		}
		return &all
	}))
}

// Answers are what the fleet has answered.
type Answers[A any] struct {
	Of     map[string]*A     // by origin
	Holder map[string]string // by origin: the node that has answered for it
	Silent []wire.SilentNode // the members that have not answered for themselves
}

// Missing returns the silent members for which no copy was found.
func (a *Answers[A]) Missing() []wire.SilentNode {
	return slices.DeleteFunc(slices.Clone(a.Silent), func(s wire.SilentNode) bool { return a.Of[s.Node] != nil })
}

// Ask asks all nodes of a group. A limit of 0 is the usual one for reads.
func Ask[Q, A any](ctx context.Context, f fanout.Group, limit time.Duration, question fsm.Question[Q, A], q Q) *Answers[A] {
	return askTwice(question, q, func(query fsm.Query, _ []string) (map[string]*fsm.Report, []wire.SilentNode) {
		return f.Reports(ctx, query, limit)
	})
}

// gatherer sends a query to nodes. missing has the origins for whose copies it is sent, and is nil in the first round.
type gatherer func(query fsm.Query, missing []string) (map[string]*fsm.Report, []wire.SilentNode)

// askTwice asks, and asks again for the copies of origins that have just failed.
func askTwice[Q, A any](question fsm.Question[Q, A], q Q, gather gatherer) *Answers[A] {
	reports, silent := gather(Query(question, q), nil)
	first := merge(question, reports, silent)
	var missing []string
	for _, s := range first.Missing() {
		missing = append(missing, s.Node)
	}
	if len(missing) == 0 {
		return first
	}
	again, _ := gather(Query(question, q, missing...), missing)
	maps.Copy(reports, again)
	silent = slices.DeleteFunc(silent, func(s wire.SilentNode) bool { return again[s.Node] != nil })
	return merge(question, reports, silent)
}

// Reported returns the answers to Query that the nodes' reports contain. The copies of a node that has just failed count only from
// their holders' next reports on.
func Reported[Q, A any](entries map[string]nodereport.Entry, question fsm.Question[Q, A]) *Answers[A] {
	reports := map[string]*fsm.Report{}
	var silent []wire.SilentNode
	for node, e := range entries {
		if e.Current() {
			reports[node] = e.Report
		} else {
			silent = append(silent, wire.SilentNode{Node: node, Why: "it does not report"})
		}
	}
	return merge(question, reports, silent)
}

// Query asks a node to answer from its own files, and from its copies of origins that are down, retired or among the silent ones.
func Query[Q, A any](question fsm.Question[Q, A], q Q, silent ...string) fsm.Query {
	both := question.Ask(q)
	maps.Copy(both.Questions, aboutCopies(question).Ask(copiesQuestion[Q]{q, silent}).Questions)
	return both
}

func merge[Q, A any](question fsm.Question[Q, A], reports map[string]*fsm.Report, silent []wire.SilentNode) *Answers[A] {
	out := &Answers[A]{Of: map[string]*A{}, Holder: map[string]string{}, Silent: append([]wire.SilentNode{}, silent...)}
	newest := map[string]int64{}
	for _, node := range slices.Sorted(maps.Keys(reports)) {
		if own := question.Answer(reports[node]); own != nil {
			out.Of[node], out.Holder[node] = own, node
		} else {
			out.Silent = append(out.Silent, wire.SilentNode{Node: node, Why: "it has another version, or can't read its files"})
		}
		copies := aboutCopies(question).Answer(reports[node])
		if copies == nil {
			continue
		}
		for origin, c := range *copies {
			if c.Answer != nil && out.Holder[origin] != origin && c.Newest > newest[origin] {
				out.Of[origin], out.Holder[origin], newest[origin] = c.Answer, node, c.Newest
			}
		}
	}
	return out
}
