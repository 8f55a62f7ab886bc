package nfnetlink

import (
	"encoding/binary"
	"errors"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// These messages are encoded and decoded here rather than by a library, because there are very many of them: up to one for each element.

var errMessage = errors.New("a netlink message that does not fit")

// MessageHeader is the size of nlmsghdr and nfgenmsg, which precede the attributes.
const MessageHeader = unix.NLMSG_HDRLEN + attrHeader

func appendHeader(b []byte, length int, typ netlink.HeaderType, flags netlink.HeaderFlags, sequence uint32) []byte {
	b = binary.NativeEndian.AppendUint32(b, uint32(length))
	b = binary.NativeEndian.AppendUint16(b, uint16(typ))
	b = binary.NativeEndian.AppendUint16(b, uint16(netlink.Request|flags))
	b = binary.NativeEndian.AppendUint32(b, sequence)
	return binary.NativeEndian.AppendUint32(b, 0) // the port id; 0 stands for that of the socket
}

// appendMessage appends a message of nf_tables. All attributes are padded.
func appendMessage(b []byte, typ uint16, flags netlink.HeaderFlags, sequence uint32, f Family, attrs []byte) []byte {
	b = appendHeader(b, MessageHeader+len(attrs), unix.NFNL_SUBSYS_NFTABLES<<8|netlink.HeaderType(typ), flags, sequence)
	b = append(b, byte(f), unix.NFNETLINK_V0, 0, 0)
	return append(b, attrs...)
}

// appendEdge appends the message that begins or ends a transaction.
func appendEdge(b []byte, typ netlink.HeaderType, sequence uint32) []byte {
	b = appendHeader(b, MessageHeader, typ, 0, sequence)
	return binary.BigEndian.AppendUint16(append(b, unix.AF_UNSPEC, unix.NFNETLINK_V0), unix.NFNL_SUBSYS_NFTABLES)
}

// AppendQuery appends the request for one element.
func AppendQuery(b []byte, sequence uint32, table string, q Query) []byte {
	start := len(b)
	b = appendMessage(b, unix.NFT_MSG_GETSETELEM, 0, sequence, q.Family, nil)
	b = AppendElementList(b, table, q.Set)
	b, list := OpenNest(b, unix.NFTA_SET_ELEM_LIST_ELEMENTS)
	b = CloseNest(AppendElement(b, q.Key, &Element{}), list)
	binary.NativeEndian.PutUint32(b[start:], uint32(len(b)-start))
	return b
}

// CutMessage splits off the first message. data is what follows the header: the error number of an error message, the attributes of any
// other.
func CutMessage(b []byte) (h netlink.Header, data, rest []byte, err error) {
	if len(b) < MessageHeader {
		return h, nil, nil, errMessage
	}
	n := int(binary.NativeEndian.Uint32(b))
	if n < MessageHeader || n > len(b) {
		return h, nil, nil, errMessage
	}
	h.Type = netlink.HeaderType(binary.NativeEndian.Uint16(b[4:]))
	h.Sequence = binary.NativeEndian.Uint32(b[8:])
	data = b[MessageHeader:n]
	if h.Type == netlink.Error {
		data = b[unix.NLMSG_HDRLEN:n]
	}
	return h, data, b[min(aligned(n), len(b)):], nil
}

// ErrorIn returns the error in the data of an error message, nil for an acknowledgement.
func ErrorIn(data []byte) error {
	if number := unix.Errno(-int32(binary.NativeEndian.Uint32(data))); number != 0 {
		return number
	}
	return nil
}

// Send writes messages in one datagram.
func (w *Conn) Send(b []byte) error {
	return retryCall(w.raw.Write, func(fd int) error {
		_, err := unix.Write(fd, b) // without an address it goes to the kernel
		return err
	})
}

// retryCall repeats call until it is done or the deadline of the socket has passed.
func retryCall(wait func(func(uintptr) bool) error, call func(fd int) error) error {
	var err error
	waiting := wait(func(fd uintptr) bool {
		for {
			if err = call(int(fd)); !errors.Is(err, unix.EINTR) {
				return !errors.Is(err, unix.EAGAIN)
			}
		}
	})
	if waiting != nil {
		return waiting
	}
	return err
}
