// Package enforce computes which elements the kernel of a node must contain, from a view of the replicated state. It is pure: no clock, no
// I/O. Package enforce/nft makes the kernel contain them.
package enforce

import (
	"net/netip"

	"github.com/palisade/palisade/fsm"
)

// Element identifies packets, and says what the kernel does with them. Exactly one of Tap, MAC and Prefix is set, or none for the chain of
// a treatment, see Terms.Chained. Elements are comparable.
type Element struct {
	Tap    string       // host interface of a local guest
	MAC    fsm.MAC      // hardware address of a guest
	Prefix netip.Prefix // masked address or prefix; a single address is a /32 or /128
	// Treatment is what happens to the packets. The zero value drops them in both directions.
	Treatment Treatment
}

// Local is what a node knows about itself that is not in the replicated state.
type Local struct {
	Node string
	// NICs has the interfaces of the guests that run on this node or migrate to it, by VM id, as its own hypervisor reports them. They are
	// known here earlier than in the log.
	NICs Map[[]fsm.NIC]
	// Devices has the other devices of this node's VMs that can carry traffic, by VM id.
	Devices Map[[]fsm.Device]
	// Absent has the MAC addresses of VMs that do not run here, but whose visitors this node answers while they are redirected: stopped VMs
	// of this node, and VMs in other subnets whose home node it is.
	Absent Map[[]fsm.MAC]
	// Venet is set on nodes with OpenVZ. A container on venet can arrive there before anything reports it, and has only its addresses.
	Venet bool
	// ProxmoxPrefix begins the ids of VMs in this node's Proxmox VE cluster, whose taps have known names. It is empty on other nodes.
	ProxmoxPrefix string
	// Reported is set once the hypervisor has reported all guests since this process started. Until then NICs may lack some.
	Reported bool
	// Guards are prefixes that this node's kernel must never drop, and that are known before the node could register them: its own addresses,
	// its peers and gateways, and its configured protected prefixes. They are treated like the protected prefixes in the View. When they
	// change, all elements are computed anew.
	Guards []netip.Prefix
	// GatewayMACs are the MAC addresses of this node's gateways. Like Guards, they are protected before the node could register them.
	GatewayMACs []fsm.MAC
	// Started has the ids of pending blocks that this node has started by its own clock while it has no quorum. They are enforced like active
	// ones.
	Started map[string]struct{}
	// PagePort is the TCP port on which this node serves the page for Redirect. If it is 0, Redirect drops everything.
	PagePort uint16
	// Bridges maps each port of this node's bridges to the hardware address by which frames from that port reach this node. Without this
	// address, the node can't answer on the bridge.
	Bridges Map[fsm.MAC]
	// Missing has the kinds of blocks that this node's kernel does not support. Such blocks drop everything.
	Missing []fsm.Kind
}

// Delta is a change of the kernel's elements. Add and Remove are disjoint and have no repeats.
type Delta struct {
	// Index is the log index that the kernel enforces after the change.
	Index  uint64
	Add    []Element
	Remove []Element
}

// Counter counts the dropped packets of an element on this node.
type Counter struct{ Packets, Bytes uint64 }

// Plus returns the sum of two counters.
func (c Counter) Plus(o Counter) Counter {
	return Counter{Packets: c.Packets + o.Packets, Bytes: c.Bytes + o.Bytes}
}

// Since returns what was counted after an earlier reading. A counter that is lower than the earlier reading was reset by another program,
// so its whole value is new.
func (c Counter) Since(earlier Counter) Counter {
	if c.Packets < earlier.Packets || c.Bytes < earlier.Bytes {
		return c
	}
	return Counter{Packets: c.Packets - earlier.Packets, Bytes: c.Bytes - earlier.Bytes}
}
