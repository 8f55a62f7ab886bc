// Package transport wraps raft's network transport. It tells followers of a commit at once, keeps a node that may have lost entries from
// voting, records what the leader on another node has committed, and keeps raft away from its known safety bugs.
package transport

import (
	"cmp"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/cluster/members"
)

// errNotVoting refuses a vote that this node must not ask for or give yet.
var errNotVoting = errors.New("this node may lack what it once acknowledged and does not vote before the leader has brought it up to date")

// Transport wraps raft's network transport. It limits the size of raft's messages, keeps this node out of elections while Gated is set,
// and repeats failed calls to followers that are away (see hold). It records in which term this node leads and which headers it sends (for
// the commit notices), what the leader has committed (for CaughtUp), and when each node was last heard.
type Transport struct {
	raft.Transport // the one that is wrapped

	heard *members.Heard
	Gated atomic.Bool               // this node must not vote
	Raft  atomic.Pointer[raft.Raft] // set once raft runs

	refusing atomic.Pointer[string] // see Refuse

	answered chan raft.RPC // buffered, 1: a heartbeat that raft's main loop has yet to see, see answerHeartbeat

	out  chan raft.RPC
	done chan struct{}
	once sync.Once
	wg   sync.WaitGroup

	mu      sync.Mutex
	sent    map[raft.ServerID]*template
	gone    map[raft.ServerID]bool      // followers to which raft no longer replicates
	answers map[raft.ServerID]time.Time // when a follower last answered this node while it led
	ahead   map[raft.ServerID]bool      // followers to which entries are on their way, see AheadLogs

	contact atomic.Int64 // unix nanoseconds of the last message that raft accepted from a leader; 0 if never
	Commits *LeaderCommits

	// Installing counts snapshots on their way to followers.
	Installing atomic.Int32

	silence time.Duration // see New
}

// template is the last AppendEntries that raft itself sent to a follower, without the entries.
type template struct {
	target raft.ServerAddress
	header raft.RPCHeader
	term   uint64
	commit uint64 // highest provenCommit sent in the term

	progress progress
}

var (
	_ raft.Transport   = (*Transport)(nil)
	_ raft.WithPreVote = (*Transport)(nil)
	_ raft.WithClose   = (*Transport)(nil)
)

// New wraps the transport over which raft reaches its peers. If no leader was heard for longer than silence, the Transport discards what
// it knows about the leader's commits, because the leader may have committed more since.
func New(inner raft.Transport, heard *members.Heard, silence time.Duration) *Transport {
	t := &Transport{
		Transport: inner, heard: heard, silence: silence, Commits: &LeaderCommits{Unproven: make(chan struct{}, 1)},
		answered: make(chan raft.RPC, 1), out: make(chan raft.RPC), done: make(chan struct{}),
		sent: map[raft.ServerID]*template{}, gone: map[raft.ServerID]bool{}, answers: map[raft.ServerID]time.Time{},
		ahead: map[raft.ServerID]bool{},
	}
	t.wg.Go(t.relay)
	return t
}

// Stop ends the goroutines that pass messages to raft. Raft must have been shut down.
func (t *Transport) Stop() {
	t.once.Do(func() { close(t.done) })
	t.wg.Wait()
}

func (t *Transport) relay() {
	in := t.Transport.Consumer()
	for {
		select {
		case <-t.done:
			return
		case rpc := <-t.answered:
			t.deliver(rpc)
		case rpc := <-in:
			if rpc, ok := t.incoming(rpc); ok {
				t.deliver(rpc)
			}
		}
	}
}

// deliver waits until raft's main loop has taken a message, or the Transport is stopped.
func (t *Transport) deliver(rpc raft.RPC) {
	select {
	case t.out <- rpc:
	case <-t.done:
	}
}

// incoming inspects a message on its way to raft. It returns false if the message was answered here.
func (t *Transport) incoming(rpc raft.RPC) (raft.RPC, bool) {
	if t.refused(rpc) {
		return rpc, false
	}
	switch req := rpc.Command.(type) {
	case *raft.RequestVoteRequest:
		if t.Gated.Load() {
			rpc.Respond(&raft.RequestVoteResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}, nil)
			return rpc, false
		}
	case *raft.RequestPreVoteRequest:
		if t.Gated.Load() {
			rpc.Respond(&raft.RequestPreVoteResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}, nil)
			return rpc, false
		}
	case *raft.TimeoutNowRequest:
		if t.Gated.Load() {
			rpc.Respond(nil, errNotVoting)
			return rpc, false
		}
	case *raft.AppendEntriesRequest:
		limited := *req
		limited.LeaderCommitIndex = provenCommit(req)
		answer, ch := rpc.RespChan, make(chan raft.RPCResponse, 1)
		rpc.Command, rpc.RespChan = &limited, ch
		t.wg.Go(func() {
			select {
			case resp := <-ch:
				t.accepted(req, resp)
				answer <- resp
			case <-t.done:
			}
		})
	}
	return rpc, true
}

// accepted records that raft accepted an AppendEntries of a leader.
func (t *Transport) accepted(req *raft.AppendEntriesRequest, resp raft.RPCResponse) {
	r, ok := resp.Response.(*raft.AppendEntriesResponse)
	if !ok || resp.Error != nil || r.Term > req.Term {
		return
	}
	t.heard.Note(string(req.ID))
	if !r.Success {
		return
	}
	now := time.Now().UnixNano()
	if last := t.contact.Swap(now); last != 0 && time.Duration(now-last) > t.silence {
		t.Commits.forget()
	}
	t.Commits.note(req)
	t.Commits.AskForProof()
}

// LastContact returns when a leader was last heard, zero if never.
func (t *Transport) LastContact() time.Time {
	if ns := t.contact.Load(); ns != 0 {
		return time.Unix(0, ns)
	}
	return time.Time{}
}

// Consumer implements raft.Transport.
func (t *Transport) Consumer() <-chan raft.RPC { return t.out }

func (t *Transport) note(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.sent[id]
	if s == nil || s.term < req.Term || s.target != target {
		s = &template{target: target, header: req.RPCHeader, term: req.Term, progress: progress{reached: time.Now()}}
		t.sent[id] = s
	}
	if s.term == req.Term {
		s.commit = max(s.commit, provenCommit(req))
		s.progress.goal = cmp.Or(s.progress.goal, req.LeaderCommitIndex)
	}
}

// template returns what raft sent to a follower as the leader of a term; false if it sent nothing.
func (t *Transport) template(id raft.ServerID, term uint64) (template, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.sent[id]
	if s == nil || s.term != term {
		return template{}, false
	}
	return *s, true
}

// led returns the followers to which raft has sent entries as the leader of a term.
func (t *Transport) led(term uint64) []raft.ServerID {
	t.mu.Lock()
	defer t.mu.Unlock()
	var ids []raft.ServerID
	for id, s := range t.sent {
		if s.term == term && !t.gone[id] {
			ids = append(ids, id)
		}
	}
	return ids
}

// Remove records that raft no longer replicates to a follower. Failed calls to it are no longer repeated.
func (t *Transport) Remove(id raft.ServerID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.gone[id] = true
	delete(t.sent, id)
}

// Restore records that raft replicates to a follower again.
func (t *Transport) Restore(id raft.ServerID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.gone, id)
}

func (t *Transport) removed(id raft.ServerID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.gone[id]
}

// send sends one message, and records the follower's response.
func (t *Transport) send(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	if !t.inTerm(req.Term) {
		return errDeposed
	}
	t.note(id, target, req)
	call := t.Transport.AppendEntries
	if isHeartbeat(req) {
		call = t.heartbeat
	}
	err := call(id, target, req, resp)
	if err != nil {
		err = t.hold(err, id, target, req, resp)
	}
	if err == nil {
		t.heard.Note(string(id))
		t.mu.Lock()
		t.answers[id] = time.Now()
		t.mu.Unlock()
		if resp.Success {
			t.acknowledged(id, req)
		}
	}
	return err
}

// Answered returns when a follower last answered raft, zero if never. That gossip sees the node alive does not mean that it can vote.
func (t *Transport) Answered(id raft.ServerID) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.answers[id]
}

// RequestVote implements raft.Transport.
func (t *Transport) RequestVote(id raft.ServerID, target raft.ServerAddress, req *raft.RequestVoteRequest,
	resp *raft.RequestVoteResponse) error {
	if t.Gated.Load() {
		return errNotVoting
	}
	return t.Transport.RequestVote(id, target, req, resp)
}

// RequestPreVote implements raft.WithPreVote.
func (t *Transport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, req *raft.RequestPreVoteRequest,
	resp *raft.RequestPreVoteResponse) error {
	if t.Gated.Load() {
		return errNotVoting
	}
	inner, ok := t.Transport.(raft.WithPreVote)
	if !ok {
		return errors.New("the transport has no pre-vote")
	}
	return inner.RequestPreVote(id, target, req, resp)
}

// InstallSnapshot implements raft.Transport.
func (t *Transport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, req *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if !t.awaitBack(id, req.Term) {
		return errDeposed
	}
	t.Installing.Add(1)
	defer t.Installing.Add(-1)
	return t.Transport.InstallSnapshot(id, target, req, resp, data)
}

// Close closes the transport. Raft calls it after its shutdown.
func (t *Transport) Close() error {
	if c, ok := t.Transport.(raft.WithClose); ok {
		return c.Close()
	}
	return nil
}

const (
	// holdPoll is the pause between attempts to reach a follower that is away.
	holdPoll = 50 * time.Millisecond
	// recently is the time within which a follower must have been heard to count as reachable: raft sends heartbeats every tenth of a
	// second.
	recently = time.Second
)

// hold delays the error of a failed call, and repeats the call until it succeeds. Raft itself would wait longer after each failure: up to
// ten seconds, and between heartbeats up to half of their timeout. During that wait, a follower that has just started would not know its
// leader, and would lack the latest entries. Heartbeats are repeated all the time, other calls only when the follower was heard.
func (t *Transport) hold(err error, id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	wait := t.awaitBack
	if isHeartbeat(req) {
		wait = t.pause
	}
	for wait(id, req.Term) {
		if err = t.Transport.AppendEntries(id, target, req, resp); err == nil {
			return nil
		}
	}
	return err
}

func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.PrevLogEntry == 0 && len(req.Entries) == 0 && req.LeaderCommitIndex == 0
}

// awaitBack waits until a follower was heard recently. It returns false in the same cases as pause.
func (t *Transport) awaitBack(id raft.ServerID, term uint64) bool {
	for t.pause(id, term) {
		if time.Since(t.heard.Last(string(id))) < recently {
			return true
		}
	}
	return false
}

// pause waits for holdPoll. It returns false once this node no longer leads in the term, or raft no longer replicates to the follower.
func (t *Transport) pause(id raft.ServerID, term uint64) bool {
	select {
	case <-t.done:
		return false
	case <-time.After(holdPoll):
	}
	r := t.Raft.Load()
	return r != nil && r.State() == raft.Leader && r.CurrentTerm() == term && !t.removed(id)
}
