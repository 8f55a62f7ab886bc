package record

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/fanout"
)

// state has the errors of this node's loops, and counts the rows that were written or lost. Its methods are safe for concurrent use.
type state struct {
	log *slog.Logger

	mu      sync.Mutex
	failing map[string]failure // by loop
	written uint64             // rows of samples since the agent started
	lost    uint64             // rows of samples that could not be kept
	lostAt  time.Time
	lostWhy error
}

// failure is why a loop can't go on.
type failure struct {
	err   error
	since time.Time
}

// set notes the outcome of a loop. Only a new error is logged.
func (s *state) set(name string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	previous, failing := s.failing[name]
	switch {
	case err == nil && failing:
		delete(s.failing, name)
		s.log.Info("the record goes on", "part", name)
	case err != nil:
		if !failing {
			previous.since = time.Now()
		}
		if !failing || previous.err.Error() != err.Error() {
			s.log.Warn("the record is held up; what is to be recorded waits", "part", name, "err", err)
		}
		s.failing[name] = failure{err, previous.since}
	}
}

// forget removes the error of a loop that has ended.
func (s *state) forget(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.failing, name)
}

func (s *state) wrote(rows int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.written += uint64(rows)
}

// lose counts rows that will not be recorded.
func (s *state) lose(rows int, why error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lost == 0 || time.Since(s.lostAt) > lossTold {
		s.log.Error("samples are lost to the record", "rows", rows, "err", why)
	}
	s.lost, s.lostAt, s.lostWhy = s.lost+uint64(rows), time.Now(), why
}

// held returns the error that has kept a loop from writing for the longest time, and since when; "" if there is none.
func (s *state) held() (why string, since time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(s.failing)) {
		if f := s.failing[name]; since.IsZero() || f.since.Before(since) {
			why, since = f.err.Error(), f.since
		}
	}
	return why, since
}

// lossTold is how long a loss is reported as a problem.
const lossTold = 24 * time.Hour

// loss describes the samples that were lost lately, or returns "".
func (s *state) loss(now time.Time) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lost == 0 || now.Sub(s.lostAt) > lossTold {
		return ""
	}
	return fmt.Sprintf("%d rows of samples were lost since the agent started, the last at %s: %v", s.lost,
		s.lostAt.UTC().Format("2006-01-02 15:04:05Z"), s.lostWhy)
}

// State says whether a node can write to the database, and what waits or was lost.
type State struct {
	Database string  `json:"database" doc:"Its address and name; empty if the node records nothing"`
	Error    string  `json:"error,omitempty" doc:"Why nothing can be written now"`
	Written  uint64  `json:"written" doc:"Rows of samples that this node has written since its agent started"`
	Waiting  int     `json:"waiting" doc:"Rows of samples that wait on its disk"`
	Lag      float64 `json:"lag" doc:"For how many seconds the oldest has been waiting"`
	Lost     uint64  `json:"lost" doc:"Rows of samples that were lost since its agent started"`
}

const askState fsm.Question[struct{}, State] = "record"

// Answer answers the question of another node.
func (r *recorder) Answer(context.Context, struct{}) *State {
	if r.cfg.Address == "" {
		return &State{}
	}
	out := State{Database: r.cfg.Address + "/" + r.cfg.Database}
	out.Waiting, _ = r.spool.waiting()
	out.Lag = r.lag().Seconds()
	out.Error, _ = r.state.held()
	r.state.mu.Lock()
	defer r.state.mu.Unlock()
	out.Written, out.Lost = r.state.written, r.state.lost
	return &out
}

// lag returns how long the oldest data has been waiting to be recorded. Samples wait in the spool. Other data, such as blocks, waits while
// its loop fails, so the time since the oldest error counts as well.
func (r *recorder) lag() time.Duration {
	_, since := r.spool.waiting()
	if _, held := r.state.held(); since.IsZero() || !held.IsZero() && held.Before(since) {
		since = held
	}
	if since.IsZero() {
		return 0
	}
	return time.Since(since)
}

type input struct {
	Node string `query:"node" maxLength:"255" doc:"Only this node"`
}

// Record is the body of GET /v1/record.
type Record struct {
	Nodes  []NodeRecord      `json:"nodes" nullable:"false"`
	Silent []wire.SilentNode `json:"silent" nullable:"false"`
}

// NodeRecord is the state of one node.
type NodeRecord struct {
	Node string `json:"node"`
	State
}

func show(ctx context.Context, f api.Fleet, in *input) (*feature.Output[Record], error) {
	nodes, err := f.OnlyNamed(in.Node)
	if err != nil {
		return nil, err
	}
	answers, silent := fanout.Ask(ctx, nodes, askState, struct{}{})
	out := Record{Nodes: []NodeRecord{}, Silent: silent}
	for _, a := range answers {
		out.Nodes = append(out.Nodes, NodeRecord{a.Node, *a.Answer})
	}
	return &feature.Output[Record]{Body: out}, nil
}
