package nft

// This file makes our rules load again from the output of `nft list ruleset`.
//
// nft prints a load as `ip saddr` only if it has the usual offset and follows a test for IPv4. It prints any other load as an integer
// (`@nh,128,32`), and refuses a file that looks up an integer in a set of addresses.
//
// On bridges, neither the usual test nor the usual offset works behind VLAN tags. So those rules load the usual field into a register, and
// overwrite it with a longer value that begins in the register before. nft names a register after the last load that began there, while
// the kernel compares what the register holds. The printed rule thus names the right field. Loaded from a file, it may miss frames with
// several tags until the driver replaces it.
//
// On devices, nft names fields only after `meta iiftype`, which never matches on egress, or `meta protocol`, which egress_tags.go rules
// out. So there all addresses are printed as integers, in rules and in sets.

import (
	"encoding/binary"
	"slices"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

const (
	namedRegister   = unix.NFT_REG_2
	overlapRegister = unix.NFT_REG32_03 // the four bytes before namedRegister
	vlanTagBytes    = 4
)

// protocolHint returns a test that every frame passes, and that nft reads as `ether type ip` or `ether type ip6`.
func protocolHint(k kind) []expr.Any {
	value := binary.BigEndian.AppendUint16(make([]byte, 4), k.etherType())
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

// register returns the register into which depth.address loads.
func (d depth) register(f family) uint32 {
	if d == behindTag && f == bridge {
		return namedRegister
	}
	return unix.NFT_REG_1
}

// protocolBetween matches IPv4 or IPv6 on a device without a test for equality, after which nft would print addresses by name.
func protocolBetween(k kind) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyPROTOCOL, Register: unix.NFT_REG_1},
		compare(expr.CmpOpGt, binary.BigEndian.AppendUint16(nil, k.etherType()-1)...),
		compare(expr.CmpOpLt, binary.BigEndian.AppendUint16(nil, k.etherType()+1)...),
	}
}

func (k kind) etherType() uint16 {
	if k == kind6 {
		return unix.ETH_P_IPV6
	}
	return unix.ETH_P_IP
}

// integerKeys returns the user data that makes nft print the type of a set as `typeof @ll,0,BITS`, and its keys as integers. The kernel
// ignores user data, so a release that writes none uses the same sets.
func integerKeys(s *nftSet) []byte {
	const (
		keyByteOrder, keyTypeof, dataTypeof      = 0, 3, 4       // NFTNL_UDATA_SET_…
		typeofExpr, typeofData                   = 0, 1          // NFTNL_UDATA_SET_TYPEOF_…
		protocol, field, header, offset, bitSize = 0, 1, 2, 3, 4 // NFTNL_UDATA_SET_KEY_PAYLOAD_…
		exprVerdict, exprPayload                 = 1, 7          // nft's enum expr_types
		bigEndian, linkHeader                    = 2, 1
	)
	nest := func(typ byte, parts ...[]byte) []byte {
		value := slices.Concat(parts...)
		return append([]byte{typ, byte(len(value))}, value...)
	}
	number := func(typ byte, n uint32) []byte { return nest(typ, binary.NativeEndian.AppendUint32(nil, n)) }
	payload := nest(typeofData,
		number(protocol, 0), number(field, 0), number(header, linkHeader), number(offset, 0), number(bitSize, 8*s.keyLen))
	data := append(number(keyByteOrder, bigEndian), nest(keyTypeof, number(typeofExpr, exprPayload), payload)...)
	if s.flags&unix.NFT_SET_MAP != 0 {
		data = append(data, nest(dataTypeof, number(typeofExpr, exprVerdict), nest(typeofData))...)
	}
	return data
}
