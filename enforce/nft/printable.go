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
	"fmt"
	"slices"
	"strings"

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

// Numbers in the user data of sets. The kernel ignores user data, so a release that writes none uses the same sets.
const (
	keyByteOrder, keyTypeof, dataTypeof            = 0, 3, 4     // NFTNL_UDATA_SET_…
	exprVerdict, exprPayload, exprMeta, exprConcat = 1, 7, 9, 13 // nft's enum expr_types
	payloadProtocol, payloadField                  = 0, 1        // NFTNL_UDATA_SET_KEY_PAYLOAD_…
)

func userData(typ byte, parts ...[]byte) []byte {
	value := slices.Concat(parts...)
	return append([]byte{typ, byte(len(value))}, value...)
}

func userNumber(typ byte, n uint32) []byte {
	return userData(typ, binary.NativeEndian.AppendUint32(nil, n))
}

// typeofExpr describes an expression after `typeof`.
func typeofExpr(kind uint32, details ...[]byte) []byte {
	const kindOfExpr, dataOfExpr = 0, 1 // NFTNL_UDATA_SET_TYPEOF_…
	return append(userNumber(kindOfExpr, kind), userData(dataOfExpr, details...)...)
}

// typeofInteger describes `@ll,0,BITS`.
func typeofInteger(bits uint32) []byte {
	const header, offset, length, linkHeader = 2, 3, 4, 1
	return typeofExpr(exprPayload, userNumber(payloadProtocol, 0), userNumber(payloadField, 0),
		userNumber(header, linkHeader), userNumber(offset, 0), userNumber(length, bits))
}

// integerKeys returns the user data that makes nft print the keys of a set as integers.
func integerKeys(s *nftSet) []byte {
	const bigEndian = 2
	data := append(userNumber(keyByteOrder, bigEndian), userData(keyTypeof, typeofInteger(8*s.keyLen))...)
	if s.flags&unix.NFT_SET_MAP != 0 {
		data = append(data, userData(dataTypeof, typeofExpr(exprVerdict))...)
	}
	return data
}

// rawPair returns the user data that makes nft print the second part of a set's keys as an integer.
func rawPair(setType string) ([]byte, error) {
	const metaKey, ethernet, sourceAddress = 0, 17, 2 // NFTNL_UDATA_META_KEY; nft's PROTO_DESC_ETHER and ETHHDR_SADDR
	first, second, _ := strings.Cut(setType, " . ")
	named := map[string][]byte{
		"ifname":     typeofExpr(exprMeta, userNumber(metaKey, unix.NFT_META_IIFNAME)),
		"ether_addr": typeofExpr(exprPayload, userNumber(payloadProtocol, ethernet), userNumber(payloadField, sourceAddress)),
	}[first]
	bits := map[string]uint32{"ether_addr": 48, "ipv4_addr": 32, "ipv6_addr": 128}[second]
	if named == nil || bits == 0 {
		return nil, fmt.Errorf("type %q of a raw set: want ifname or ether_addr, and then an address", setType)
	}
	return userData(keyTypeof, typeofExpr(exprConcat, userData(0, named), userData(1, typeofInteger(bits)))), nil
}
