package ruleset

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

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
func integerKeys(s *Set) []byte {
	const bigEndian = 2
	data := append(userNumber(keyByteOrder, bigEndian), userData(keyTypeof, typeofInteger(8*s.KeyLen))...)
	if s.Flags&unix.NFT_SET_MAP != 0 {
		data = append(data, userData(dataTypeof, typeofExpr(exprVerdict))...)
	}
	return data
}

// RawPair returns the user data that makes nft print the second part of a set's keys as an integer.
func RawPair(setType string) ([]byte, error) {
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
