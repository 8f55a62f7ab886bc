package enforce

import (
	"slices"

	"github.com/palisade/palisade/enforce/internal/replies"
	"github.com/palisade/palisade/fsm"
)

// NewOnly takes the place of a direction in the list elements of a new-only block (see fsm.Block.NewOnly). Packets from these addresses
// are dropped, unless they look like replies.
const NewOnly fsm.Direction = "new"

// listDirection returns the direction of the elements of a block on a list.
func listDirection(b *fsm.Block) fsm.Direction {
	if b.NewOnly {
		return NewOnly
	}
	return b.Direction
}

// IsICMPReply reports whether blocks that spare replies take an ICMP or ICMPv6 message of this type for one.
func IsICMPReply(protocol, icmpType uint8) bool {
	return slices.ContainsFunc(replies.Kinds(protocol == protocolICMPv6), func(r replies.Kind) bool {
		return r.Protocol == protocol && r.First <= uint16(icmpType) && uint16(icmpType) <= r.Last
	})
}

// passesAsReply reports whether a new-only block lets a packet pass. A reply of unknown protocol or port is assumed to pass.
func passesAsReply(p fsm.Packet) bool {
	if p.Reply && p.DstPort == 0 && (p.Protocol == 0 || p.Protocol == protocolTCP || p.Protocol == protocolUDP) {
		return true
	}
	return slices.ContainsFunc(replies.Kinds(p.Src.Unmap().Is6()), func(r replies.Kind) bool {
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
