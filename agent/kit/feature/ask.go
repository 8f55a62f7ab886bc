package feature

import (
	"context"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/fanout"
)

// AskAll asks all nodes at the same time, and returns the answers that come within the timeout, by node. Nodes that do not answer, and
// those that do not know the question, are missing.
//
// Deprecated: it does not say which nodes are missing. Features in this module use fanout.Ask.
func AskAll[Q, A any](ctx context.Context, n *Node, timeout time.Duration, question fsm.Question[Q, A], q Q) map[string]*A {
	answers := map[string]*A{}
	answered, _ := fanout.Ask(ctx, fanout.Members(n.View(), n.Ask, timeout), question, q) // this signature has no room for silent nodes
	for _, a := range answered {
		answers[a.Node] = a.Answer
	}
	return answers
}

// AskEach asks all nodes at the same time, this one included. It calls take with one answer or error after the other, and returns after
// the last one, at the latest after the timeout.
//
// Deprecated: features in this module use fanout.Ask.
func (n *Node) AskEach(ctx context.Context, timeout time.Duration, q fsm.Query, take func(node string, report *fsm.Report, err error)) {
	fanout.Members(n.View(), n.Ask, timeout).Each(ctx, q, take)
}
