package feature

import (
	"context"
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
)

// AskAll asks all nodes at the same time, and returns the answers that come within the timeout, by node. Nodes that do not answer, and
// those that do not know the question, are missing. Routes of the API ask with httpapi.AskAll.
func AskAll[Q, A any](ctx context.Context, n *Node, timeout time.Duration, question fsm.Question[Q, A], q Q) map[string]*A {
	answers := map[string]*A{}
	n.AskEach(ctx, timeout, question.Ask(q), func(node string, report *fsm.Report, err error) {
		if a := question.Answer(report); err == nil && a != nil {
			answers[node] = a
		}
	})
	return answers
}

// AskEach asks all nodes at the same time, this one included. It calls take with one answer or error after the other, and returns after
// the last one, at the latest after the timeout.
func (n *Node) AskEach(ctx context.Context, timeout time.Duration, q fsm.Query, take func(node string, report *fsm.Report, err error)) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var mu sync.Mutex
	var asked sync.WaitGroup
	for m := range n.View().Members() {
		asked.Go(func() {
			report, err := n.Ask(ctx, m.ID, q)
			mu.Lock()
			defer mu.Unlock()
			take(m.ID, &report, err)
		})
	}
	asked.Wait()
}
