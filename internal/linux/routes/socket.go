package routes

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"golang.org/x/sys/unix"
)

// socket is a netlink socket outside Go's poller, so that a notification does not wake the program.
type socket struct {
	fd     int
	buffer []byte
	route  Route
	// defaultDeleted is set when a notification says that a default route is gone.
	defaultDeleted bool
}

func openSocket() (*socket, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_ROUTE)
	if err != nil {
		return nil, fmt.Errorf("open a netlink socket: %w", err)
	}
	const largestDatagram = 32 << 10
	return &socket{fd: fd, buffer: make([]byte, largestDatagram)}, nil
}

func (s *socket) close() { _ = unix.Close(s.fd) }

// request sends RTM_GETROUTE.
func (s *socket) request(flags uint16, route unix.RtMsg, attributes ...[]byte) error {
	tail := slices.Concat(attributes...)
	size := unix.SizeofNlMsghdr + unix.SizeofRtMsg + len(tail)
	head, err := binary.Append(nil, binary.NativeEndian, struct {
		Header unix.NlMsghdr
		Route  unix.RtMsg
	}{unix.NlMsghdr{Len: uint32(size), Type: unix.RTM_GETROUTE, Flags: unix.NLM_F_REQUEST | flags}, route})
	if err != nil {
		return err
	}
	return unix.Sendto(s.fd, append(head, tail...), 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK})
}

// attribute encodes a value whose length is a multiple of 4.
func attribute(kind uint16, value []byte) []byte {
	header := binary.NativeEndian.AppendUint16(nil, uint16(unix.SizeofRtAttr+len(value)))
	return append(binary.NativeEndian.AppendUint16(header, kind), value...)
}

// receive reads one datagram, and visits its routes, except deleted ones. It returns io.EOF at the end of a dump, and unix.EAGAIN if
// nothing is queued. It never has to wait, because the kernel queues each answer during the system call before.
func (s *socket) receive(visit func(*Route)) error {
	n, _, err := unix.Recvfrom(s.fd, s.buffer, unix.MSG_DONTWAIT)
	if err != nil {
		return err
	}
	for rest := s.buffer[:n]; len(rest) >= unix.SizeofNlMsghdr; {
		size := int(uint32Of(rest))
		if size < unix.SizeofNlMsghdr || size > len(rest) {
			return errors.New("a netlink message is truncated")
		}
		body := rest[unix.SizeofNlMsghdr:size]
		switch binary.NativeEndian.Uint16(rest[4:]) {
		case unix.NLMSG_DONE, unix.NLMSG_ERROR:
			if code := int32(uint32Of(body)); code < 0 {
				return unix.Errno(-code)
			}
			return io.EOF
		case unix.RTM_DELROUTE:
			s.defaultDeleted = s.defaultDeleted || s.route.decode(body) && s.route.To.Bits() <= defaultBits
		case unix.RTM_NEWROUTE:
			if s.route.decode(body) {
				visit(&s.route)
			}
		}
		rest = rest[min(aligned(size), len(rest)):]
	}
	return nil
}
