package nodereport

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

// minPause is the shortest time between two reports of a node, however often something changes.
const minPause = time.Second

// Topic is the topic of the call that delivers a report. Its body may be larger than fsm.MaxQuestionBytes.
const Topic = "node_report"

const deliver fsm.Question[envelope, struct{}] = Topic

// envelope is a report on its way to the leader.
type envelope struct {
	Node      string            `json:"node"`
	Questions map[string][]byte `json:"questions"`
	Report    fsm.Report        `json:"report"`
	Changed   []string          `json:"changed,omitempty"` // topics
}

// Changed makes this node report now, because its answer on a topic has changed in a way that can't wait. It does not block.
func (x *Exchange) Changed(topic string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.changed[topic] = true
	loop.Wake(x.wake)
}

// Send reports to the leader until ctx ends.
func (x *Exchange) Send(ctx context.Context) error {
	retry := loop.Backoff{First: minPause, Longest: Interval / 2}
	pause := rand.N(Interval) // nodes that start together must not report together
	for ctx.Err() == nil {
		if !x.send(ctx) {
			loop.Sleep(ctx, loop.Jitter(retry.Next()))
			continue
		}
		retry.Reset()
		sent := time.Now()
		select {
		case <-x.wake:
			loop.Sleep(ctx, minPause-time.Since(sent))
			pause = Interval - rand.N(Interval/10)
		case <-time.After(pause):
			pause = Interval
		case <-ctx.Done():
		}
	}
	return nil
}

// send sends one report, and returns whether the leader has replied. Errors are not logged: other checks report a leader that is not
// reached, and the leader asks for a report that does not come.
func (x *Exchange) send(ctx context.Context) (replied bool) {
	leader := x.opts.Leader()
	if leader == "" {
		return false
	}
	query, changed := join(x.opts.View(), x.sections)(x.opts.Node), x.takeChanged()
	report, err := x.opts.Ask(ctx, x.opts.Node, query)
	if err == nil {
		call := deliver.Ask(envelope{Node: x.opts.Node, Questions: query.Questions, Report: report, Changed: changed})
		sent := time.Now()
		if reply, err := x.ask(ctx, leader, call); err == nil {
			x.opts.Replied(sent, reply)
			return true
		}
	}
	for _, topic := range changed {
		x.Changed(topic)
	}
	return false
}

func (x *Exchange) takeChanged() []string {
	x.mu.Lock()
	defer x.mu.Unlock()
	select {
	case <-x.wake:
	default:
	}
	defer clear(x.changed)
	return slices.Collect(maps.Keys(x.changed))
}

// ask returns after askTimeout at the latest, also if this node asks itself and its disk hangs.
func (x *Exchange) ask(ctx context.Context, node string, q fsm.Query) (fsm.Report, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var report fsm.Report
	done := make(chan error, 1)
	go func() {
		var err error
		report, err = x.opts.Ask(ctx, node, q)
		done <- err
	}()
	select {
	case err := <-done:
		return report, err
	case <-ctx.Done():
		return fsm.Report{}, ctx.Err()
	}
}
