package nfnetlink

import (
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
)

// Element is an element of a set as the kernel reports it.
type Element struct {
	Key     Key
	Counter enforce.Counter
	Comment string
	Chain   string // to which an element of a verdict map jumps
}

// verdictJump is NFT_JUMP.
const verdictJump = 0xfffffffd

// AppendElementList starts the attributes of a message about elements of a set.
func AppendElementList(b []byte, table, set string) []byte {
	b = AppendString(b, unix.NFTA_SET_ELEM_LIST_TABLE, table)
	return AppendString(b, unix.NFTA_SET_ELEM_LIST_SET, set)
}

// AppendElement adds one element to an open list. Only what is not zero in e is sent.
func AppendElement(b, key []byte, e *Element) []byte {
	b, one := OpenNest(b, unix.NFTA_LIST_ELEM)
	b, nest := OpenNest(b, unix.NFTA_SET_ELEM_KEY)
	b = CloseNest(AppendAttr(b, unix.NFTA_DATA_VALUE, key), nest)
	if e.Chain != "" {
		var data int
		b, nest = OpenNest(b, unix.NFTA_SET_ELEM_DATA)
		b, data = OpenNest(b, unix.NFTA_DATA_VERDICT)
		b = AppendUint32(b, unix.NFTA_VERDICT_CODE, verdictJump)
		b = AppendString(b, unix.NFTA_VERDICT_CHAIN, e.Chain)
		b = CloseNest(CloseNest(b, data), nest)
	}
	if e.Counter != (enforce.Counter{}) {
		b, nest = OpenNest(b, unix.NFTA_SET_ELEM_EXPR)
		b = AppendString(b, unix.NFTA_EXPR_NAME, "counter")
		var data int
		b, data = OpenNest(b, unix.NFTA_EXPR_DATA)
		b = AppendUint64(b, unix.NFTA_COUNTER_BYTES, e.Counter.Bytes)
		b = AppendUint64(b, unix.NFTA_COUNTER_PACKETS, e.Counter.Packets)
		b = CloseNest(CloseNest(b, data), nest)
	}
	if e.Comment != "" {
		data := append([]byte{attrElemComment, byte(len(e.Comment) + 1)}, e.Comment...)
		b = AppendAttr(b, unix.NFTA_SET_ELEM_USERDATA, append(data, 0))
	}
	return CloseNest(b, one)
}

// EachElement calls each with the elements in the attributes of a message.
func EachElement(message []byte, each func(Element)) {
	list, _ := FindAttr(message, unix.NFTA_SET_ELEM_LIST_ELEMENTS)
	for {
		_, one, rest, ok := cutAttr(list)
		if !ok {
			return
		}
		each(parseElement(one))
		list = rest
	}
}

func parseElement(b []byte) (e Element) {
	for {
		typ, v, rest, ok := cutAttr(b)
		if !ok {
			return e
		}
		switch typ {
		case unix.NFTA_SET_ELEM_KEY:
			data, _ := FindAttr(v, unix.NFTA_DATA_VALUE)
			copy(e.Key[:], data)
		case unix.NFTA_SET_ELEM_DATA:
			data, _ := FindAttr(v, unix.NFTA_DATA_VERDICT)
			code, _ := FindAttr(data, unix.NFTA_VERDICT_CODE)
			if chain, _ := FindAttr(data, unix.NFTA_VERDICT_CHAIN); AttrUint32(code) == verdictJump {
				e.Chain = AttrText(chain)
			}
		case unix.NFTA_SET_ELEM_USERDATA:
			if len(v) > 2 && v[0] == attrElemComment {
				e.Comment = AttrText(v[2:])
			}
		case unix.NFTA_SET_ELEM_EXPR:
			data, _ := FindAttr(v, unix.NFTA_EXPR_DATA)
			packets, _ := FindAttr(data, unix.NFTA_COUNTER_PACKETS)
			bytes, _ := FindAttr(data, unix.NFTA_COUNTER_BYTES)
			e.Counter = enforce.Counter{Packets: AttrUint64(packets), Bytes: AttrUint64(bytes)}
		}
		b = rest
	}
}

// Key is an element as its set stores it, padded with zeros. The longest key is an interface with an IPv6 address.
type Key [32]byte
