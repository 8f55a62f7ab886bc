package nftrule

import (
	"encoding/binary"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

const (
	namedRegister   = unix.NFT_REG_2
	overlapRegister = unix.NFT_REG32_03 // the four bytes before namedRegister
	vlanTagBytes    = 4
)

// ProtocolHint returns a test that every frame passes, and that nft reads as `ether type ip` or `ether type ip6`.
func ProtocolHint(k nftset.Kind) []expr.Any {
	value := binary.BigEndian.AppendUint16(make([]byte, 4), etherType(k))
	return []expr.Any{
		&expr.Payload{DestRegister: namedRegister, Base: expr.PayloadBaseLLHeader, Offset: 12, Len: 2},
		&expr.Immediate{Register: overlapRegister, Data: value},
		&expr.Cmp{Op: expr.CmpOpEq, Register: namedRegister, Data: value[4:]},
	}
}

// loadBehindTag loads a field of an IP header into namedRegister, if the kernel takes a VLAN tag for the beginning of that header.
func loadBehindTag(offset, n uint32) []expr.Any {
	return []expr.Any{
		&expr.Payload{DestRegister: namedRegister, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: n},
		&expr.Payload{DestRegister: overlapRegister, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: vlanTagBytes + n},
	}
}

// Register returns the register into which Depth.Address loads.
func (d Depth) Register(f nfnetlink.Family) uint32 {
	if d == BehindTag && f == ruleset.Bridge {
		return namedRegister
	}
	return unix.NFT_REG_1
}

// protocolBetween matches IPv4 or IPv6 on a device without a test for equality, after which nft would print addresses by name.
func protocolBetween(k nftset.Kind) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyPROTOCOL, Register: unix.NFT_REG_1},
		Compare(expr.CmpOpGt, binary.BigEndian.AppendUint16(nil, etherType(k)-1)...),
		Compare(expr.CmpOpLt, binary.BigEndian.AppendUint16(nil, etherType(k)+1)...),
	}
}

func etherType(k nftset.Kind) uint16 {
	if k == nftset.IPv6 {
		return unix.ETH_P_IPV6
	}
	return unix.ETH_P_IP
}
