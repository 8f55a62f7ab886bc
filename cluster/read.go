package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/sender"
)

// ReadIndex returns a log index that covers every write acknowledged anywhere before the call, and blocks until this node's own Store has
// applied it. So a View taken afterwards is linearizable. It costs one round of messages from the leader to its followers, and no disk
// write. It returns fsm.ErrUnavailable if no leader is reached and confirmed within Timing.NoLeader, or the context's error.
func (c *Cluster) ReadIndex(ctx context.Context) (uint64, error) {
	ctx, cancel := c.withDeadline(ctx)
	defer cancel()
	patience := time.Now().Add(c.patience())
	pause := leaderBackoff()
	for {
		index, err := c.readIndex(ctx)
		if err == nil {
			if err := c.applier.Wait(ctx, index); err != nil {
				return 0, fmt.Errorf("this node lags behind log index %d: %w", index, err)
			}
			return index, nil
		}
		if ctx.Err() != nil {
			return 0, fmt.Errorf("%w: %w", ctx.Err(), err)
		}
		if time.Now().After(patience) {
			return 0, fmt.Errorf("%w: %w", fsm.ErrUnavailable, err)
		}
		select {
		case <-time.After(pause.Next()):
		case <-ctx.Done():
		case <-c.stopping.Done():
			return 0, fmt.Errorf("%w: this node stops: %w", fsm.ErrUnavailable, err)
		}
	}
}

func (c *Cluster) readIndex(ctx context.Context) (uint64, error) {
	switch id := c.leader(); id {
	case "":
		return 0, errNoLeader
	case c.id:
		resp, err := c.onReadIndex(ctx, c.id, &peerpb.ReadIndexRequest{})
		return resp.GetIndex(), err
	default:
		ctx, cancel := c.untilDeposed(ctx, id)
		defer cancel()
		resp, err := peer.ReadIndex.Call(ctx, c.rpc, id, &peerpb.ReadIndexRequest{})
		if err != nil && ctx.Err() != nil {
			return 0, fmt.Errorf("asked %s, no answer: %w", id, context.Cause(ctx))
		}
		return resp.GetIndex(), err
	}
}

// onReadIndex returns, as the leader, the log index that a node must have applied before it answers a linearizable read. That is the last
// committed command. The last command that this leader has applied would not do: a follower may have applied a later one already, and a
// client may have read it there.
//
// The leader confirms its leadership only after it has read the index. If another node had become leader and acknowledged a write before
// this call, the confirmation would fail.
//
// A node that does not lead may pass the question on, see relay.
func (c *Cluster) onReadIndex(ctx context.Context, _ string, req *peerpb.ReadIndexRequest) (*peerpb.ReadIndexResponse, error) {
	r := c.running.Load()
	if (r == nil || r.leadership.current() == nil) && req.GetHops() > 0 {
		return c.relay.ask(ctx, c.callCtx, func(ctx context.Context) (*peerpb.ReadIndexResponse, error) {
			ctx, cancel := context.WithTimeout(ctx, c.callTimeout())
			defer cancel()
			return c.readIndexAbove(ctx, req.GetHops()-1)
		})
	}
	if r == nil || r.leadership.current() == nil {
		return nil, fmt.Errorf("%w: %w", fsm.ErrUnavailable, raft.ErrNotLeader)
	}
	if err := c.store.Halted(); err != nil {
		return nil, fmt.Errorf("%w: this leader's state is halted: %w", fsm.ErrUnavailable, err)
	}
	term := r.leadership.current()
	missing, err := r.missing(c.applier, r.raft.CommitIndex())
	if err != nil {
		return nil, fmt.Errorf("%w: %w", fsm.ErrUnavailable, err)
	}
	index := max(missing, c.store.View().Index())
	if err := c.verifyLeader(ctx, r); err != nil {
		return nil, fmt.Errorf("%w: %w", fsm.ErrUnavailable, err)
	}
	if term == nil || r.leadership.current() != term {
		return nil, fmt.Errorf("%w: %w", fsm.ErrUnavailable, raft.ErrLeadershipLost)
	}
	return &peerpb.ReadIndexResponse{Index: index, Leader: c.id}, nil
}

// verifyLeader proves by a round of messages to the followers that no other leader has taken over.
func (c *Cluster) verifyLeader(ctx context.Context, r *running) error {
	if !r.inflight.begin() {
		return raft.ErrRaftShutdown
	}
	ended := make(chan error, 1)
	go func() {
		defer r.inflight.end()
		ended <- r.raft.VerifyLeader().Error()
	}()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Ask returns a node's report of its own kernel. This node's own report needs no network. Ask blocks until the node answers (see fsm.Query)
// or ctx ends; a ctx without a deadline gets Timing.Propose. If the peer can't be reached, the error comes at once.
func (c *Cluster) Ask(ctx context.Context, nodeID string, q fsm.Query) (fsm.Report, error) {
	if len(q.Blocks) > fsm.MaxQueryBlocks {
		return fsm.Report{}, fmt.Errorf("a query of %d blocks, at most %d are allowed", len(q.Blocks), fsm.MaxQueryBlocks)
	}
	if _, ok := c.dir.Peer(nodeID); !ok {
		return fsm.Report{}, fmt.Errorf("no node %q in the fleet", nodeID)
	}
	ctx, cancel := c.withDeadline(ctx)
	defer cancel()
	if nodeID == c.id {
		return c.opts.Answer(ctx, q)
	}
	resp, err := peer.Ask.Call(ctx, c.rpc, nodeID, &peerpb.AskRequest{WaitIndex: q.WaitIndex, Blocks: q.Blocks, AuditFrom: q.AuditFrom,
		Questions: q.Questions})
	if err != nil {
		return fsm.Report{}, err
	}
	report := decodeReport(resp)
	report.Node = nodeID // whatever name the node has given itself
	return report, nil
}

func (c *Cluster) onAsk(ctx context.Context, from string, req *peerpb.AskRequest) (*peerpb.AskResponse, error) {
	if len(req.GetBlocks()) > fsm.MaxQueryBlocks {
		return nil, errors.New("too many blocks")
	}
	ctx = sender.With(ctx, from)
	rep, err := c.opts.Answer(ctx, fsm.Query{WaitIndex: req.GetWaitIndex(), Blocks: req.GetBlocks(), AuditFrom: req.GetAuditFrom(),
		Questions: req.GetQuestions()})
	if err != nil {
		return nil, err
	}
	return encodeReport(rep), nil
}

func encodeReport(r fsm.Report) *peerpb.AskResponse {
	out := &peerpb.AskResponse{
		Node: r.Node, AtUnixNano: peerpb.Nanos(r.At), Applied: r.Applied, Enforced: r.Enforced, EnforcedBlocks: r.EnforcedBlocks,
		Hash: r.Hash, Version: r.Version, Problem: r.Problem, Warning: r.Warning, Audit: r.Audit, Answers: r.Answers,
	}
	for _, q := range r.Problems {
		out.Problems = append(out.Problems, &peerpb.Problem{Code: q.Code, Severity: string(q.Severity),
			SinceUnixNano: peerpb.Nanos(q.Since), Text: q.Text})
	}
	if r.ClockKnown {
		out.ClockOffsetNano = new(int64(r.ClockOffset))
	}
	if len(r.Blocks) > 0 {
		out.Blocks = make(map[string]*peerpb.BlockReport, len(r.Blocks))
	}
	for id, b := range r.Blocks {
		out.Blocks[id] = &peerpb.BlockReport{
			Enforced: b.Enforced, Index: b.Index, AtUnixNano: peerpb.Nanos(b.At), Packets: b.Packets, Bytes: b.Bytes, Open: b.Open,
		}
	}
	return out
}

func decodeReport(p *peerpb.AskResponse) fsm.Report {
	r := fsm.Report{
		Node: p.GetNode(), At: peerpb.Time(p.GetAtUnixNano()), Applied: p.GetApplied(), Enforced: p.GetEnforced(),
		EnforcedBlocks: p.GetEnforcedBlocks(),
		Hash:           p.GetHash(), Version: p.GetVersion(), Problem: p.GetProblem(), Warning: p.GetWarning(), Audit: p.GetAudit(),
		Answers: p.GetAnswers(),
	}
	for _, q := range p.GetProblems() {
		r.Problems = append(r.Problems, fsm.Problem{Code: q.GetCode(), Severity: fsm.Severity(q.GetSeverity()),
			Since: peerpb.Time(q.GetSinceUnixNano()), Text: q.GetText()})
	}
	r.ClockOffset, r.ClockKnown = time.Duration(p.GetClockOffsetNano()), p.ClockOffsetNano != nil
	if len(p.GetBlocks()) > 0 {
		r.Blocks = make(map[string]fsm.BlockReport, len(p.GetBlocks()))
	}
	for id, b := range p.GetBlocks() {
		r.Blocks[id] = fsm.BlockReport{
			Enforced: b.GetEnforced(), Index: b.GetIndex(), At: peerpb.Time(b.GetAtUnixNano()),
			Packets: b.GetPackets(), Bytes: b.GetBytes(), Open: b.GetOpen(),
		}
	}
	return r
}

// relay combines the questions of non-voters to the leader, because many ask at the same moment when heartbeats arrive again after a
// silence. Questions that arrive during a call share the next call, so that the leader is always asked after the question has arrived.
type relay struct {
	mu      sync.Mutex
	busy    bool
	waiting *relayed
}

type relayed struct {
	done   chan struct{}
	answer *peerpb.ReadIndexResponse
	err    error
}

// ask returns the result of a call of f that begins after ask was called. It may share that call with others. Calls are cancelled when
// base ends.
func (r *relay) ask(ctx, base context.Context, f func(context.Context) (*peerpb.ReadIndexResponse, error)) (*peerpb.ReadIndexResponse,
	error) {
	r.mu.Lock()
	if r.waiting == nil {
		r.waiting = &relayed{done: make(chan struct{})}
	}
	mine := r.waiting
	if !r.busy {
		r.busy = true
		go r.run(base, f)
	}
	r.mu.Unlock()
	select {
	case <-mine.done:
		return mine.answer, mine.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// run calls f once for all questions that wait, and again for those that arrived meanwhile, until none is left.
func (r *relay) run(base context.Context, f func(context.Context) (*peerpb.ReadIndexResponse, error)) {
	for {
		r.mu.Lock()
		next := r.waiting
		r.waiting = nil
		if next == nil {
			r.busy = false
			r.mu.Unlock()
			return
		}
		r.mu.Unlock()
		next.answer, next.err = f(base)
		close(next.done)
	}
}

// readIndexAbove asks the leader for its read index. A non-voter asks its upstream.
func (c *Cluster) readIndexAbove(ctx context.Context, hops uint32) (*peerpb.ReadIndexResponse, error) {
	to := c.leader()
	if f := c.nonVoter.Load(); f != nil {
		k := f.Leader()
		if to = ""; k.Attached {
			to = k.Upstream()
		}
	}
	if to == "" || to == c.id {
		return nil, fmt.Errorf("%w: %w", fsm.ErrUnavailable, errNoLeader)
	}
	return peer.ReadIndex.Call(ctx, c.rpc, to, &peerpb.ReadIndexRequest{Hops: hops})
}
