package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/testutil/probe"
)

// udpSocket is a descriptor that Go's poller does not know, so a packet wakes no thread. Waking up would cost more than the packet's whole
// path. The kernel stamps each packet as it arrives, so it can be read later.
type udpSocket int

// listen opens a socket with large buffers, because a busy machine may read late.
func listen(at netip.AddrPort) (udpSocket, error) {
	family := unix.AF_INET6
	if at.Addr().Is4() {
		family = unix.AF_INET
	}
	fd, err := unix.Socket(family, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err == nil {
		err = errors.Join(
			unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, receiveBuffer),
			unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, receiveBuffer),
			unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_TIMESTAMPNS, 1),
			unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_BROADCAST, 1),
			unix.Bind(fd, sockaddr(at)),
		)
	}
	if err != nil {
		return 0, fmt.Errorf("listen at %s: %w", at, err)
	}
	return udpSocket(fd), nil
}

func sockaddr(at netip.AddrPort) unix.Sockaddr {
	if at.Addr().Is4() {
		return &unix.SockaddrInet4{Addr: at.Addr().As4(), Port: int(at.Port())}
	}
	return &unix.SockaddrInet6{Addr: at.Addr().As16(), Port: int(at.Port())}
}

// appendReceived appends the packets that wait in the socket's buffer.
func (s udpSocket) appendReceived(heard []probe.Heard) ([]probe.Heard, error) {
	b, oob := make([]byte, packetBytes), make([]byte, 128)
	for {
		n, oobn, _, _, err := unix.Recvmsg(int(s), b, oob, unix.MSG_DONTWAIT)
		if errors.Is(err, unix.EAGAIN) {
			return heard, nil
		}
		if err != nil || n != packetBytes {
			continue // an ICMP error, or a packet that is not from a station
		}
		at, err := stamp(oob[:oobn])
		if err != nil {
			return heard, err
		}
		heard = append(heard, probe.Heard{
			Stream: binary.BigEndian.Uint64(b), Seq: binary.BigEndian.Uint64(b[8:]), Sent: int64(binary.BigEndian.Uint64(b[16:])), At: at,
		})
	}
}
