package transport

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/internal/util/wan"
)

// hedgeAfter is how long a heartbeat may be unanswered before it is sent again. Raft's pause between heartbeats (up to 250 ms), this delay
// and a round trip must fit into the leader's lease of a second.
const hedgeAfter = wan.MaxRoundTrip / 2

// heartbeat sends a heartbeat, repeats it over another connection if the answer is late, and returns the first outcome. Raft waits for
// each answer before the next heartbeat, and on a long path TCP repairs a single lost packet only after the lease has ended.
//
// Either answer proves the leadership, because both requests are sent after the call began.
func (t *Transport) heartbeat(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	type outcome struct {
		resp raft.AppendEntriesResponse
		err  error
	}
	outcomes := make(chan outcome, 2)
	send := func() {
		var o outcome
		o.err = t.Transport.AppendEntries(id, target, req, &o.resp)
		outcomes <- o
	}
	t.wg.Go(send)
	var first outcome
	select {
	case first = <-outcomes:
	case <-time.After(hedgeAfter):
		t.wg.Go(send)
		first = <-outcomes
	}
	*resp = first.resp
	return first.err
}
