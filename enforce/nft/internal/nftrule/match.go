package nftrule

import (
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/fsm"
)

// Match is a field of a packet that a rule looks up in sets.
type Match uint8

// Direction returns the direction of a packet, seen from the target, if this field of the packet is in a set.
func (m Match) Direction() fsm.Direction {
	if m == InTap || m == SourceMAC || m == Source || m == SentTap {
		return fsm.Out
	}
	return fsm.In
}

// LooksFor reports whether the field can be looked up in sets of a kind.
func (m Match) LooksFor(k nftset.Kind) bool {
	switch m {
	case InTap, OutTap, SentTap, GotTap:
		return k == nftset.Tap
	case SourceMAC, DestMAC:
		return k == nftset.MAC
	default:
		return k == nftset.IPv4 || k == nftset.IPv6
	}
}

// The fields that rules look up.
const (
	InTap Match = iota + 1
	OutTap
	SourceMAC
	DestMAC
	Source
	Dest
	// SentTap and GotTap are for macvtap devices, whose egress is what the guest sends.
	SentTap
	GotTap
)
