package enforce

import (
	"slices"

	"github.com/palisade/palisade/fsm"
)

// NewOnly is the direction of the elements of a block with fsm.Block.NewOnly: packets from them are dropped, except for Replies.
const NewOnly fsm.Direction = "new"

// listDirection returns the direction of the elements of a block on a list.
func listDirection(b *fsm.Block) fsm.Direction {
	if b.NewOnly {
		return NewOnly
	}
	return b.Direction
}

// Reply is a kind of packet that may belong to an exchange that its receiver began. A TCP segment must also have ACK or RST.
type Reply struct {
	Protocol    uint8
	First, Last uint16 // destination ports of TCP and UDP, or types of ICMP
	SourcePort  uint16 // of UDP; 0: any
}

// Replies returns the packets that pass a block with fsm.Block.NewOnly, besides later fragments.
func Replies(ipv6 bool) []Reply {
	const ntp, ike, ipInIP, ipv6InIP, gre, esp = 123, 500, 4, 41, 47, 50
	all := []Reply{
		{Protocol: protocolTCP, First: firstClientPort, Last: 65535},
		{Protocol: protocolUDP, First: firstClientPort, Last: 65535},
		{Protocol: protocolUDP, First: ntp, Last: ntp, SourcePort: ntp},
		{Protocol: protocolUDP, First: ike, Last: ike, SourcePort: ike},
		{Protocol: gre}, {Protocol: esp}, {Protocol: ipInIP}, {Protocol: ipv6InIP},
	}
	if ipv6 { // errors, echo reply, and neighbour discovery, without which no VM could reach a listed address on its own link
		return append(all, Reply{protocolICMPv6, 1, 4, 0}, Reply{protocolICMPv6, 129, 129, 0}, Reply{protocolICMPv6, 135, 136, 0})
	}
	// Echo reply, destination unreachable, time exceeded and parameter problem.
	return append(all, Reply{protocolICMP, 0, 0, 0}, Reply{protocolICMP, 3, 3, 0}, Reply{protocolICMP, 11, 12, 0})
}

// firstClientPort is the lowest port from which programs usually connect.
const firstClientPort = 1024

// passesAsReply reports whether a block with NewOnly lets a packet pass. A reply of unknown protocol or port is assumed to pass.
func passesAsReply(p fsm.Packet) bool {
	if p.Reply && p.DstPort == 0 && (p.Protocol == 0 || p.Protocol == protocolTCP || p.Protocol == protocolUDP) {
		return true
	}
	return slices.ContainsFunc(Replies(p.Src.Unmap().Is6()), func(r Reply) bool {
		ports := r.First <= p.DstPort && p.DstPort <= r.Last && (r.SourcePort == 0 || r.SourcePort == p.SrcPort)
		switch {
		case r.Protocol != p.Protocol:
			return false
		case r.Protocol == protocolICMP, r.Protocol == protocolICMPv6:
			return p.Reply
		case r.Protocol == protocolTCP:
			return p.Reply && ports
		}
		return r.Protocol != protocolUDP || ports
	})
}
