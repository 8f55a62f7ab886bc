package watchdog

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	agreementInterval = 20 * time.Second // between two comparisons
	agreementTimeout  = 5 * time.Second  // for this node to reach the leader's log index
)

// Agreement compares this node's state with the leader's state at the same log index. The states differ only after a bug, a memory error or
// a manipulation of the log. This node may then enforce the wrong blocks, and no other check would notice. A difference
// does not show which of the two nodes is wrong: the agent asks the voters before it reports one.
type Agreement struct {
	Node   string
	Store  *fsm.Store
	Status func() fsm.Status
	Ask    func(ctx context.Context, node string, q fsm.Query) (fsm.Report, error)

	mu      sync.Mutex
	differs string
}

// Run compares until ctx ends.
func (a *Agreement) Run(ctx context.Context) error {
	for loop.Sleep(ctx, agreementInterval) {
		a.compare(ctx)
	}
	return nil
}

// Warning returns how the states differ, "" if no difference is known. A difference is reported until a later comparison finds the states
// equal.
func (a *Agreement) Warning() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.differs
}

// compare compares the states once. It gives up if this node is already past the leader's log index, which is usual in a fleet with many
// writes.
func (a *Agreement) compare(ctx context.Context) {
	leader := a.Status().Leader
	if leader == "" || leader == a.Node {
		return
	}
	rep, err := a.Ask(ctx, leader, fsm.Query{})
	if err != nil || rep.Hash == "" || rep.Node == a.Node {
		return // other checks report a leader that doesn't answer
	}
	ctx, cancel := context.WithTimeout(ctx, agreementTimeout)
	defer cancel()
	view := a.Store.View()
	feed := a.Store.Watch(view.Index())
	for view.Index() < rep.Applied {
		if view, _, err = feed.Next(ctx); err != nil {
			return
		}
	}
	if view.Index() != rep.Applied {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.differs = ""
	if mine := view.Hash(); mine != rep.Hash {
		a.differs = fmt.Sprintf("at log index %d the state of this node is %.16s, that of the leader %s is %.16s",
			rep.Applied, mine, rep.Node, rep.Hash)
	}
}
