package transport

import (
	"errors"

	"github.com/hashicorp/raft"
)

var errRefused = errors.New("a majority of the voters can't connect to the sender, and elects another leader")

// Refuse makes this node refuse raft's messages from a peer, until the next call. With "", it refuses none. To raft these are lost
// messages, so its guarantees hold.
func (t *Transport) Refuse(id string) { t.refusing.Store(&id) }

// refused answers a message with an error if its sender is refused, and reports whether it has.
func (t *Transport) refused(rpc raft.RPC) bool {
	id := t.refusing.Load()
	if id == nil || *id == "" {
		return false
	}
	message, ok := rpc.Command.(raft.WithRPCHeader)
	if !ok || string(message.GetRPCHeader().ID) != *id {
		return false
	}
	var response any
	if _, appends := message.(*raft.AppendEntriesRequest); appends {
		response = &raft.AppendEntriesResponse{} // a pipeline reads the response even after an error
	}
	rpc.Respond(response, errRefused)
	return true
}
