package cluster

import (
	"path/filepath"
	"testing"

	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/fsm"
)

// move gives a node that is down new addresses, as its config would.
func (f *fleet) move(n *node) members.Peer {
	p := members.Peer{ID: n.id, Address: freePort(f.t), Gossip: freePort(f.t)}
	unmoved := n.opts
	n.opts = func(n *node) (Options, environment) {
		o, _ := unmoved(n)
		o.Bind, o.Advertise, o.GossipBind, o.GossipAdvertise = p.Address, p.Address, p.Gossip, p.Gossip
		return o, &realEnvironment{}
	}
	return p
}

// register tells the fleet where a node is reached, as its agent does.
func (f *fleet) register(p members.Peer) {
	f.t.Helper()
	f.leader().propose(fsm.Command{Actor: "node:" + p.ID, Op: fsm.PutNode{Node: fsm.Node{
		ID: p.ID, Name: p.ID, Membership: fsm.Membership{Address: p.Address, Gossip: p.Gossip, Generation: f.generation(p.ID)},
	}}})
}

func (f *fleet) generation(id string) uint64 {
	for _, n := range f.nodes {
		if n.id == id {
			return n.c.identity.Generation()
		}
	}
	return 0
}

// TestAMajorityMovesToOtherAddresses: no leader can be elected before the nodes that moved know each other's new addresses.
func TestAMajorityMovesToOtherAddresses(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 3).start().ready()
	f.leader().propose(declare("vm", "before"))
	for _, n := range f.nodes[1:] {
		n.stop()
	}
	var moved []members.Peer
	for _, n := range f.nodes[1:] { // the last one knows neither the leader's address nor a state that has it
		moved = append(moved, f.move(n))
		n.start()
		f.ready()
		f.register(moved[len(moved)-1])
	}
	f.agree(f.follower().propose(declare("vm", "after")).Index)
	for _, n := range f.nodes {
		for _, p := range moved {
			f.await(n.id+" to have the address of "+p.ID+" in its state", func() bool {
				got, _ := n.store.View().Node(p.ID)
				return got.Address == p.Address
			})
		}
	}
}

// TestSlowAllMoveToOtherAddresses: an admin must tell two of the three nodes the new address of the third.
func TestSlowAllMoveToOtherAddresses(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 3).start().ready()
	f.stop()
	first := f.move(f.nodes[0])
	for _, n := range f.nodes[1:] {
		f.move(n)
		if err := Meet(filepath.Dir(n.dir()), first.Address); err != nil {
			t.Fatal(err)
		}
	}
	f.start().ready()
	f.agree(f.follower().propose(declare("vm", "after")).Index)
}
