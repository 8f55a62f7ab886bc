package fanout

import (
	"context"
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/supervise"
)

// Call sends a query to one node, as feature.Node.Ask does. It must return when ctx ends.
type Call func(ctx context.Context, node string, q fsm.Query) (fsm.Report, error)

// Nodes is a Group that waits for each of its nodes. (api.Fleet does not wait for dead ones.)
type Nodes struct {
	IDs     []string
	Call    Call
	Timeout time.Duration
}

// Members returns all members of the fleet, this node included.
func Members(view *fsm.View, call Call, timeout time.Duration) Nodes {
	n := Nodes{Call: call, Timeout: timeout}
	for m := range view.Members() {
		n.IDs = append(n.IDs, m.ID)
	}
	return n
}

// Reports implements Group.
func (n Nodes) Reports(ctx context.Context, q fsm.Query, limit time.Duration) (byNode map[string]*fsm.Report, silent []wire.SilentNode) {
	n.Timeout = max(n.Timeout, limit)
	byNode = map[string]*fsm.Report{}
	n.Each(ctx, q, func(node string, report *fsm.Report, err error) {
		if err != nil {
			silent = append(silent, wire.SilentNode{Node: node, Why: "it " + NoAnswer(err)})
			return
		}
		byNode[node] = report
	})
	return byNode, silent
}

// Each passes every node's report or error to take as it arrives, one at a time, and returns after the last.
func (n Nodes) Each(ctx context.Context, q fsm.Query, take func(node string, report *fsm.Report, err error)) {
	ctx, cancel := context.WithTimeout(ctx, n.Timeout)
	defer cancel()
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, node := range n.IDs {
		calls.Go(func() {
			defer supervise.Recover(ctx)
			report, err := n.Call(ctx, node, q)
			mu.Lock()
			defer mu.Unlock()
			take(node, &report, err)
		})
	}
	calls.Wait()
}
