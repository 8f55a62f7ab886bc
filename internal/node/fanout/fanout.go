// Package fanout asks many nodes the same question. Every result names the nodes that gave no answer, so that a caller can't mistake a
// part of the fleet for all of it.
package fanout

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// Group is a set of nodes that can be asked: api.Fleet in a route of the API, and Nodes elsewhere.
type Group interface {
	// Reports sends a query to the nodes in parallel. It waits for limit or the group's own timeout, whichever is longer.
	Reports(ctx context.Context, q fsm.Query, limit time.Duration) (byNode map[string]*fsm.Report, silent []wire.SilentNode)
}

// Answer is the answer of one node.
type Answer[A any] struct {
	Node   string
	Answer *A // never nil
}

// Ask asks the nodes of a group in parallel. Each node is in exactly one of the results, which are sorted by node. A node is silent if it
// does not reply in time, or has no answer to this question. silent is never nil, so that the API encodes it as a list.
//
// A caller that discards silent says in a comment why that is safe.
func Ask[Q, A any](ctx context.Context, g Group, question fsm.Question[Q, A], q Q) (answers []Answer[A], silent []wire.SilentNode) {
	reports, unreached := g.Reports(ctx, question.Ask(q), 0)
	silent = append([]wire.SilentNode{}, unreached...)
	for node, report := range reports {
		if a := question.Answer(report); a != nil {
			answers = append(answers, Answer[A]{Node: node, Answer: a})
		} else {
			silent = append(silent, wire.SilentNode{Node: node, Why: "it does not know: it has another version, or this is switched off there"})
		}
	}
	slices.SortFunc(answers, func(a, b Answer[A]) int { return cmp.Compare(a.Node, b.Node) })
	slices.SortFunc(silent, func(a, b wire.SilentNode) int { return cmp.Compare(a.Node, b.Node) })
	return answers, silent
}

// NoAnswer describes a failed call, as the rest of a sentence about the node. A nil error means that the call has not returned yet.
func NoAnswer(err error) string {
	var call *url.Error // its text names an internal request, of which the user knows nothing
	switch {
	case err == nil || errors.Is(err, context.DeadlineExceeded):
		return "did not answer in time"
	case errors.As(err, &call):
		err = call.Err
	}
	line, _, _ := strings.Cut(err.Error(), "\n")
	return "did not answer: " + line
}
