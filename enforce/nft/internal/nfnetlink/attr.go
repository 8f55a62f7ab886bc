package nfnetlink

import (
	"encoding/binary"
	"iter"

	"golang.org/x/sys/unix"
)

// Netlink attributes are written and read by hand: a set of 100,000 elements has half a million of them, and the functions below allocate
// nothing.

// Attribute types that golang.org/x/sys/unix does not name.
const (
	AttrSetExpr      = 17 // NFTA_SET_EXPR
	attrElemComment  = 0  // NFTNL_UDATA_SET_ELEM_COMMENT
	AttrSetByteOrder = 0  // NFTNL_UDATA_SET_KEYBYTEORDER
)

const (
	attrHeader = 4
	attrTypes  = 0x3fff // masks the flags NLA_F_NESTED and NLA_F_NET_BYTEORDER off
)

func aligned(n int) int { return (n + 3) &^ 3 }

// AppendAttr appends an attribute with its padding.
func AppendAttr(b []byte, typ uint16, data []byte) []byte {
	b = binary.NativeEndian.AppendUint16(b, uint16(attrHeader+len(data)))
	b = binary.NativeEndian.AppendUint16(b, typ)
	b = append(b, data...)
	for len(b)%4 != 0 {
		b = append(b, 0)
	}
	return b
}

// AppendString appends an attribute with a text and its closing zero.
func AppendString(b []byte, typ uint16, s string) []byte {
	b = binary.NativeEndian.AppendUint16(b, uint16(attrHeader+len(s)+1))
	b = binary.NativeEndian.AppendUint16(b, typ)
	b = append(b, s...)
	b = append(b, 0)
	for len(b)%4 != 0 {
		b = append(b, 0)
	}
	return b
}

// AppendUint32 appends an attribute with a number in network byte order.
func AppendUint32(b []byte, typ uint16, v uint32) []byte {
	return AppendAttr(b, typ, binary.BigEndian.AppendUint32(nil, v))
}

// AppendUint64 is AppendUint32 for 64 bits.
func AppendUint64(b []byte, typ uint16, v uint64) []byte {
	return AppendAttr(b, typ, binary.BigEndian.AppendUint64(nil, v))
}

// OpenNest starts a nested attribute and returns its offset. CloseNest takes the offset and ends the attribute.
func OpenNest(b []byte, typ uint16) ([]byte, int) {
	start := len(b)
	b = binary.NativeEndian.AppendUint16(b, 0)
	return binary.NativeEndian.AppendUint16(b, typ|unix.NLA_F_NESTED), start
}

// CloseNest writes the length of the nested attribute that OpenNest began at start.
func CloseNest(b []byte, start int) []byte {
	binary.NativeEndian.PutUint16(b[start:], uint16(len(b)-start))
	return b
}

// Attrs iterates over the attributes in b. It stops at the first one that is longer than the rest of b.
func Attrs(b []byte) iter.Seq2[uint16, []byte] {
	return func(yield func(uint16, []byte) bool) {
		for rest := b; ; {
			typ, v, after, ok := cutAttr(rest)
			if !ok || !yield(typ, v) {
				return
			}
			rest = after
		}
	}
}

// cutAttr splits the first attribute off. ok is false if there is none, or if it is longer than b. A loop over cutAttr allocates nothing,
// while nested loops over Attrs do.
func cutAttr(b []byte) (typ uint16, v, rest []byte, ok bool) {
	if len(b) < attrHeader {
		return 0, nil, nil, false
	}
	n := int(binary.NativeEndian.Uint16(b))
	if n < attrHeader || n > len(b) {
		return 0, nil, nil, false
	}
	return binary.NativeEndian.Uint16(b[2:]) & attrTypes, b[attrHeader:n], b[min(aligned(n), len(b)):], true
}

// FindAttr returns the first attribute of a type.
func FindAttr(b []byte, want uint16) (v []byte, ok bool) {
	for {
		typ, v, rest, ok := cutAttr(b)
		if !ok || typ == want {
			return v, ok
		}
		b = rest
	}
}

// AttrUint32 decodes the data of an attribute in network byte order.
func AttrUint32(b []byte) uint32 {
	if len(b) < 4 {
		return 0
	}
	return binary.BigEndian.Uint32(b)
}

// AttrUint64 is AttrUint32 for 64 bits.
func AttrUint64(b []byte) uint64 {
	if len(b) < 8 {
		return 0
	}
	return binary.BigEndian.Uint64(b)
}

// AttrText decodes the data of an attribute up to its closing zero.
func AttrText(b []byte) string { return unix.ByteSliceToString(b) }
