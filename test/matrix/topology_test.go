package matrix_test

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"strings"

	"github.com/palisade/palisade/fsm"
)

// end is an interface at which packets begin and end. It belongs to a guest, to a host outside, or to a node.
type end struct {
	name   string
	ns     netNS
	dev    string
	mac    mac
	v4, v6 netip.Addr
	local  netip.Addr // link-local IPv6
	tap    string     // the guest's interface on the node
	next   *end       // the router for other networks

	packets *receiver // gets the frames at the interface
	send    int       // a packet socket on it
	stack   *stack    // only of a node
	passed  *receiver // gets frames that a bridge passes only to the node
}

func (e *end) String() string { return e.name }

// claimed returns the sender's address in an ARP packet. It is different for each token.
func (*end) claimed(token []byte) netip.Addr {
	var a [4]byte
	binary.BigEndian.PutUint32(a[:], 10<<24|99<<16|binary.BigEndian.Uint32(token[4:])&0xffff)
	return netip.AddrFrom4(a)
}

// role is the kind of peer with which a guest exchanges packets.
type role uint8

const (
	near    role = iota // a VM of the same node
	far                 // a VM of another node
	node                // the node itself
	outside             // a host that is not a guest
)

func roles() []role { return []role{near, far, node, outside} }

func (r role) String() string {
	return [...]string{"VM on the same node", "VM on another node", "the node", "outside"}[r]
}

// topology is a way to connect guests to a node. newBed builds all of them, and every kind of packet is tested on each.
type topology struct {
	name string
	// blocked is the guest that tests block. free has the same peers, and is never blocked.
	blocked, free *end
	others        map[role]*end // near, far and outside
	nodeAt        map[*end]*end // the node's interface towards each of the two guests
	switched      map[role]bool // peers that get frames unchanged; others get only routed packets
	bound         bool          // each guest has its own interface on the node
	device        bool          // packets pass neither a bridge nor the node's IP stack
	program       bool          // a program on the node passes packets on, with some delay
}

// nic returns a guest's interface as the inventory of its node reports it.
func (p *topology) nic(e *end) fsm.NIC {
	n := fsm.NIC{Addresses: []netip.Addr{e.v4, e.v6}}
	if p.bound {
		n.MAC, n.Tap = fsm.MAC(e.mac), e.tap
	}
	return n
}

func (p *topology) peer(subject *end, r role) *end {
	if r == node {
		return p.nodeAt[subject]
	}
	return p.others[r]
}

// cell is one path of one kind of packet, in one topology.
type cell struct {
	topology *topology
	role     role
	out      bool // from the guest
	kind     kind
}

func (c cell) String() string {
	direction := "from"
	if c.out {
		direction = "to"
	}
	return fmt.Sprintf("%s, %s %s: %s", c.topology.name, direction, c.role, c.kind.name)
}

func (c cell) ends(subject *end) (from, to *end) {
	from, to = subject, c.topology.peer(subject, c.role)
	if !c.out {
		from, to = to, from
	}
	return from, to
}

// absent returns why a cell can't exist, or "" if it can. gathered is true if fragments are reassembled on its path.
func (c cell) absent(gathered bool) string {
	switched := c.topology.switched[c.role]
	k := c.kind
	switch {
	case c.topology.name == macvtapName && c.role == node:
		return "a macvtap and its node do not reach each other"
	case k.upward && (c.role != node || !c.out || !switched):
		return "a bridge passes this only to the node, and only guests send it"
	case k.pieces && c.role == node && c.out:
		return "a node reassembles fragments, and drops an incomplete packet"
	case k.pieces && gathered:
		return "connection tracking reassembles fragments on this path before any rule sees them"
	case switched:
		return ""
	case k.scope == frames:
		return "no router forwards such a frame, and the node's own IP stack ignores it"
	case c.role == node && !c.out && k.socket:
		return "the node's IP stack sends none; the docs say what packet sockets can send"
	case c.role == node && strings.HasPrefix(k.name, "ARP") && c.topology.name == venetName:
		return "a venet has no ARP"
	case k.scope == link && c.role != node:
		return "no router forwards this"
	default:
		return ""
	}
}

// cells returns the cells that exist, and the number of those that do not, by reason.
func cells(topologies []*topology, e environment, rows []kind) (exist []cell, absent map[string]int) {
	absent = make(map[string]int)
	for _, p := range topologies {
		for _, r := range roles() {
			for _, out := range []bool{true, false} {
				for _, k := range rows {
					c := cell{p, r, out, k}
					if why := c.absent(e.gathers(c)); why != "" {
						absent[why]++
						continue
					}
					exist = append(exist, c)
				}
			}
		}
	}
	return exist, absent
}
