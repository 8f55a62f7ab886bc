package gossip

import (
	"bytes"
	"fmt"
	"time"

	"github.com/hashicorp/memberlist"
	"google.golang.org/protobuf/proto"

	"github.com/palisade/palisade/cluster/internal/peerpb"
)

// delegate has the functions that memberlist calls.
type delegate struct{ *Gossip }

// NodeMeta returns the description of this node that the others receive.
func (g *delegate) NodeMeta(limit int) []byte {
	b, err := proto.Marshal(&peerpb.NodeMeta{Id: g.opts.ID, Version: g.opts.Version})
	if err != nil || len(b) > limit {
		return nil
	}
	return b
}

// NotifyMsg takes a message of a peer and gossips it on if it is new. It copies the message, because memberlist reuses the buffer.
func (g *delegate) NotifyMsg(b []byte) {
	if msg := bytes.Clone(b); len(msg) <= maxMessage && g.opts.Message(msg) {
		g.enqueue(msg)
	}
}

// GetBroadcasts returns messages for memberlist to send.
func (g *delegate) GetBroadcasts(overhead, limit int) [][]byte {
	return g.queue.GetBroadcasts(overhead, limit)
}

// LocalState returns nothing, because the state is in raft's log.
func (*delegate) LocalState(bool) []byte { return nil }

// MergeRemoteState ignores what a peer sends with its list of members.
func (*delegate) MergeRemoteState([]byte, bool) {}

// NotifyAlive refuses nodes that are not members, because having the gossip key is not enough. A node that was just admitted is refused
// until the state has it, and then rejoin calls it.
func (g *delegate) NotifyAlive(n *memberlist.Node) error {
	if n.Name == g.opts.ID {
		return nil // memberlist panics if it leaves without having joined
	}
	if _, ok := g.opts.Members.Peer(n.Name); !ok {
		return fmt.Errorf("node %q is not a member of the fleet", n.Name)
	}
	return nil
}

// NotifyJoin notes that a peer is alive.
func (g *delegate) NotifyJoin(n *memberlist.Node) {
	g.NotifyUpdate(n)
	g.opts.Heard(n.Name)
	if n.Name == g.opts.ID {
		return
	}
	meta := &peerpb.NodeMeta{}
	if err := proto.Unmarshal(n.Meta, meta); err != nil {
		g.opts.Logger.Warn("a peer's description can't be read", "peer", n.Name, "err", err)
	}
	g.opts.Logger.Info("peer is alive", "peer", n.Name, "gossip", n.Address(), "version", meta.GetVersion())
}

// NotifyLeave notes that a peer left or counts as dead.
func (g *delegate) NotifyLeave(n *memberlist.Node) {
	g.mu.Lock()
	delete(g.up, n.Name)
	g.mu.Unlock()
	if g.opts.Gone != nil {
		g.opts.Gone(n.Name)
	}
	if n.Name != g.opts.ID {
		g.opts.Logger.Warn("peer is gone", "peer", n.Name)
	}
}

// NotifyUpdate records the new address of a peer.
func (g *delegate) NotifyUpdate(n *memberlist.Node) {
	node := *n
	g.mu.Lock()
	defer g.mu.Unlock()
	g.up[n.Name] = &node
}

// NotifyConflict logs that two nodes use one id.
func (g *delegate) NotifyConflict(existing, other *memberlist.Node) {
	g.opts.Logger.Error("two nodes have the same id: stop one of them", "id", existing.Name, "one", existing.Address(),
		"other", other.Address())
}

// AckPayload is not used.
func (*delegate) AckPayload() []byte { return nil }

// NotifyPingComplete notes that a peer answered.
func (g *delegate) NotifyPingComplete(n *memberlist.Node, roundTrip time.Duration, _ []byte) {
	g.opts.Heard(n.Name)
	if g.opts.Measured != nil {
		g.opts.Measured(n.Name, roundTrip)
	}
}
