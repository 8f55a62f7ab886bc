package sense_test

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/nodereport"
	"github.com/palisade/palisade/internal/util/loop"
)

const latency = 500 * time.Microsecond // one way

// call is a request from one node to another, with its answer.
type call struct {
	from, to, topic string
	bytes           int  // of the questions and their answers
	forAPI          bool // a request to the API has caused it
}

// apiRequest is the key that marks the context of a request to the API.
type apiRequest struct{}

// network delays and records the calls between nodes.
type network struct {
	mu    sync.Mutex
	calls []call
}

// carry makes a call. serve returns the size of its payload. A node's calls to itself take no time and are not recorded.
func (w *network) carry(ctx context.Context, c call, serve func() (bytes int)) error {
	if c.from == c.to {
		serve()
		return nil
	}
	if !loop.Sleep(ctx, latency) {
		return ctx.Err()
	}
	c.bytes, c.forAPI = serve(), ctx.Value(apiRequest{}) != nil
	w.mu.Lock()
	w.calls = append(w.calls, c)
	w.mu.Unlock()
	loop.Sleep(ctx, latency)
	return ctx.Err()
}

// during returns the calls that are made while a function runs.
func (w *network) during(do func()) []call {
	before := len(w.recorded())
	do()
	return w.recorded()[before:]
}

func (w *network) recorded() []call {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.calls
}

func topicOf(q fsm.Query) string {
	return cmp.Or(strings.Join(slices.Sorted(maps.Keys(q.Questions)), "+"), "status")
}

func sizeOf(bodies map[string][]byte) (bytes int) {
	for _, body := range bodies {
		bytes += len(body)
	}
	return bytes
}

// load is what a group of nodes sends and receives. All rates are per node and second.
type load struct {
	calls, bytes   float64 // the mean
	maxCalls       float64 // of the busiest node
	maxConnections int     // a connection is a directed pair of nodes with a call
	byTopic        map[string]float64
}

func loadOf(nodes []*node, calls []call, over time.Duration) load {
	byNode := map[string][]call{}
	for _, c := range calls {
		byNode[c.from], byNode[c.to] = append(byNode[c.from], c), append(byNode[c.to], c)
	}
	l, weight := load{byTopic: map[string]float64{}}, 1/over.Seconds()/float64(len(nodes))
	for _, n := range nodes {
		connections := map[[2]string]bool{}
		for _, c := range byNode[n.id] {
			connections[[2]string{c.from, c.to}] = true
			l.calls += weight
			l.bytes += weight * float64(c.bytes)
			l.byTopic[c.topic] += weight
		}
		l.maxCalls = max(l.maxCalls, float64(len(byNode[n.id]))/over.Seconds())
		l.maxConnections = max(l.maxConnections, len(connections))
	}
	return l
}

// withoutFiles returns the mean rate of the calls that do not copy durable files.
func (l load) withoutFiles() float64 {
	return l.calls - l.byTopic["files_offer"] - l.byTopic["files_list"] - l.byTopic["files_read"]
}

func (l load) String() string {
	var rates []string
	for _, topic := range slices.Sorted(maps.Keys(l.byTopic)) {
		rates = append(rates, fmt.Sprintf("%s %.3f/s", topic, l.byTopic[topic]))
	}
	return strings.Join(rates, ", ")
}

// The following methods, with those of the shared state, make a node an api.Backend.

func (n *node) Ask(ctx context.Context, to string, q fsm.Query) (report fsm.Report, err error) {
	peer := n.fleet.byID[to]
	if peer == nil {
		return report, fmt.Errorf("%q is not a member", to)
	}
	for topic, body := range q.Questions {
		if len(body) > fsm.MaxQuestionBytes && topic != nodereport.Topic {
			n.fleet.t.Errorf("an agent would ignore the question %s: it has %d bytes", topic, len(body))
		}
	}
	err = n.fleet.network.carry(ctx, call{from: n.id, to: to, topic: topicOf(q)}, func() int {
		report = peer.answer(ctx, q)
		return sizeOf(q.Questions) + sizeOf(report.Answers)
	})
	return report, err
}

func (n *node) Propose(ctx context.Context, c fsm.Command) (result fsm.Result, err error) {
	lost := n.fleet.network.carry(ctx, call{from: n.id, to: leaderID, topic: "propose"}, func() int {
		result, err = n.Fleet.Propose(ctx, c)
		return 0
	})
	return result, cmp.Or(lost, err)
}

func (n *node) ReadIndex(ctx context.Context) (uint64, error) {
	err := n.fleet.network.carry(ctx, call{from: n.id, to: leaderID, topic: "read index"}, func() int { return 0 })
	return n.View().Index(), err
}

func (n *node) Members() []fsm.Member {
	members, now := make([]fsm.Member, len(n.fleet.nodes)), time.Now()
	for i, m := range n.fleet.nodes {
		members[i] = fsm.Member{
			ID: m.id, Name: m.id, Voter: i < voters, Leader: m.id == leaderID, Alive: true, Self: m == n, LastHeard: now,
		}
	}
	return members
}

func (n *node) Status() fsm.Status {
	status := n.Fleet.Status()
	status.Node = n.id
	return status
}
