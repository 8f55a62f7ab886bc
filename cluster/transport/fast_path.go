package transport

import (
	"errors"

	"github.com/hashicorp/raft"
)

var errNoHeartbeat = errors.New("not a heartbeat")

// SetHeartbeatHandler answers heartbeats while raft's main loop waits for the disk, so that a follower's slow disk causes no election.
//
// Raft's own handler is never called. It changes the term and the state while the main loop runs, so a leader can write entries in its
// successor's term (raft issue 695), and a voter can return to an earlier term. A check before the call would not be enough, because the
// main loop can make a follower a candidate at any moment.
func (t *Transport) SetHeartbeatHandler(func(raft.RPC)) {
	t.Transport.SetHeartbeatHandler(func(rpc raft.RPC) {
		if t.refused(rpc) {
			return
		}
		req, ok := rpc.Command.(*raft.AppendEntriesRequest)
		if !ok {
			rpc.Respond(nil, errNoHeartbeat)
			return
		}
		resp := t.answerHeartbeat(req)
		t.accepted(req, resp)
		rpc.RespChan <- resp
	})
}

// answerHeartbeat answers at once if this node is a follower in the heartbeat's term. The answer only says that the node has not voted in a
// later term, and raft raises its term before it votes. The main loop then gets the heartbeat like a delayed message, to restart its
// election timer. Any other heartbeat waits for the main loop.
func (t *Transport) answerHeartbeat(req *raft.AppendEntriesRequest) raft.RPCResponse {
	answer := make(chan raft.RPCResponse, 1)
	rpc := raft.RPC{Command: req, RespChan: answer}
	if r := t.Raft.Load(); r != nil && r.State() == raft.Follower && r.CurrentTerm() == req.Term {
		select {
		case t.answered <- rpc:
		default: // an earlier one is still waiting
		}
		return raft.RPCResponse{Response: &raft.AppendEntriesResponse{
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: req.Term, LastLog: r.LastIndex(), Success: true,
		}}
	}
	t.deliver(rpc)
	select {
	case resp := <-answer:
		return resp
	case <-t.done:
		return raft.RPCResponse{Error: raft.ErrRaftShutdown}
	}
}
