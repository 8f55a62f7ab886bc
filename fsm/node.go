package fsm

import (
	"net/netip"
	"time"
)

// Node is a virtualization host that is, or was, a member of the fleet. It registers itself. The addresses that it reports as its
// own can't be blocked on any node.
type Node struct {
	ID   string `pb:"1,intern" audit:"id"` // chosen by the operator, never reused
	Name string `pb:"2" audit:"name"`
	// Addresses are all addresses the node answers on. They can never be blocked.
	Addresses []netip.Addr `pb:"3" audit:"addresses"`
	// Gateways are the next hops of the node's routes. They can never be blocked.
	Gateways []netip.Addr `pb:"4" audit:"gateways"`
	// AssignableGateways are those Gateways behind which lies neither a default route nor a peer. They may be customers' VMs with routed
	// prefixes, so a VM can be given their addresses. The node then removes them from both lists.
	AssignableGateways []netip.Addr `pb:"120,since=15" audit:"assignable_gateways"`
	// MACs are the hardware addresses of the node's own interfaces (bridges and uplinks, never the taps of guests) and of its gateways.
	// They can never be blocked.
	MACs       []MAC          `pb:"5,full" audit:"macs"`
	Guards     []netip.Prefix `pb:"6" audit:"guards"`         // from the node's config file; they can never be blocked
	Version    string         `pb:"7,intern" audit:"version"` // of the agent's build
	Format     uint32         `pb:"28" audit:"format"`        // highest command format that its build reads; 0 counts as 1
	IDScopes   []IDScope      `pb:"35,since=9" audit:"id_scopes"`
	Membership `pb:"inline" audit:"inline"`
	Revision   uint64 `pb:"8" audit:"revision"` // log index of the last change
}

// Membership has the fleet's decisions about a node, and the addresses that the node has reported.
type Membership struct {
	// Reported by the node itself, see PutNode.
	Address string `pb:"9" audit:"address"` // of its peer port, host:port
	Gossip  string `pb:"10" audit:"gossip"` // ip:port
	API     string `pb:"11" audit:"api"`    // host:port, empty if it serves only its socket

	Zone    string   `pb:"12,intern" audit:"zone"`
	KeyHash [32]byte `pb:"13" audit:"key"` // SHA-256 of the public key of the newest certificate
	// Serial of the newest certificate issued: the log index of the op, or FirstSerial.
	Serial uint64 `pb:"14" audit:"serial"`
	// Confirmed is the lowest serial that peers accept. It is raised to Serial only when the node has reported that it has the certificate,
	// because the answer with the certificate can be lost.
	Confirmed  uint64    `pb:"19" audit:"confirmed"`
	NotAfter   time.Time `pb:"15" audit:"not_after"`  // of the newest certificate
	Generation uint64    `pb:"16" audit:"generation"` // number of starts of its agent; never falls
	State      NodeState `pb:"17" audit:"state"`
	JoinedAt   time.Time `pb:"18" audit:"joined_at"`
	RetiredAt  time.Time `pb:"20" audit:"retired_at"` // zero while it is a member
	// Remote is set for a node that never votes, and holds no replicas of other nodes' files. It is trusted like any other member.
	Remote bool `pb:"85,since=12" audit:"remote"`
}

// FirstSerial is the serial of the first node's certificate, which was signed before there was a log.
const FirstSerial = 1

// NodeState is the state of a membership.
type NodeState string

// The states of a node. A node that has registered before there was a fleet has no state, and counts as active.
const (
	NodeActive  NodeState = "active"
	NodeDrained NodeState = "drained"
	NodeRetired NodeState = "retired" // for ever; kept so that its id is never used again
)

// Member reports whether the node is in the fleet.
func (n *Node) Member() bool { return n.State != NodeRetired }

func nodeStates() []NodeState { return []NodeState{NodeActive, NodeDrained, NodeRetired} }
