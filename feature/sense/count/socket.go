package count

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"
)

// socket is a packet socket on one interface. Its filter counts the packets of both directions, and accepts none.
type socket struct {
	fd          int
	limit       uint32 // handle of the qdisc to which hookLimit has last added a filter; 0 if none
	limitFailed bool   // the last hookLimit has failed, and logged why
}

// socketPrograms returns the names in bpf/count.c of the socket's filter, and of the program for hookLimit if this kind has one.
func (k Kind) socketPrograms() (filter, limit string) {
	switch k {
	case Macvtap, Uplink:
		return "socket_macvtap", "limit_macvtap"
	case Shared:
		return "socket_shared", ""
	case Tap:
	}
	return "socket_tap", "limit_tap"
}

// hookSocket opens a socket on an interface, unless it has one.
func (m *Meter) hookSocket(ifindex int, i *meterInterface) error {
	if i.socket != nil && !i.socket.boundTo(ifindex) {
		if err := m.unhookSocket(ifindex, i); err != nil {
			return err
		}
	}
	if i.socket == nil {
		filter, _ := i.kind.socketPrograms()
		s, err := openSocket(ifindex, m.kernel.Programs[filter])
		if err != nil {
			return err
		}
		i.socket = s
	}
	m.hookLimit(ifindex, i)
	return nil
}

func openSocket(ifindex int, filter *ebpf.Program) (*socket, error) {
	// With protocol 0, the socket gets no packets until it is bound, and by then it has its filter.
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
	if errors.Is(err, unix.EPERM) || errors.Is(err, unix.EAFNOSUPPORT) {
		return nil, fmt.Errorf("without CAP_NET_RAW and AF_PACKET, %w: %w", ErrNoTCX, err)
	}
	if err != nil {
		return nil, fmt.Errorf("open a packet socket: %w", err)
	}
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ATTACH_BPF, filter.FD()); err != nil {
		return nil, errors.Join(fmt.Errorf("attach a socket filter (net.core.optmem_max must be at least 20480): %w", err), unix.Close(fd))
	}
	all := binary.NativeEndian.Uint16([]byte{0, unix.ETH_P_ALL}) // in network byte order
	if err := unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: all, Ifindex: ifindex}); err != nil {
		return nil, errors.Join(fmt.Errorf("bind a packet socket: %w", err), unix.Close(fd))
	}
	return &socket{fd: fd}, nil
}

// boundTo is false once the interface has left the network namespace, even if it has come back with the same index.
func (s *socket) boundTo(ifindex int) bool {
	address, err := unix.Getsockname(s.fd)
	bound, ok := address.(*unix.SockaddrLinklayer)
	return err == nil && ok && bound.Ifindex == ifindex
}

// unhookSocket ends counting at once, and closes the socket in the background.
func (m *Meter) unhookSocket(ifindex int, i *meterInterface) error {
	s := i.socket
	if s == nil {
		return nil
	}
	i.socket = nil
	defer m.closer.close(s.fd)
	// The filter is replaced, or packets would count twice if the interface got a new socket before this one is closed.
	acceptNone := &unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	return errors.Join(unix.SetsockoptSockFprog(s.fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, acceptNone), s.unhookLimit(ifindex))
}

// closer closes packet sockets concurrently, because each close waits for an RCU grace period, which takes milliseconds.
type closer struct {
	pending sync.WaitGroup
	threads chan struct{} // a semaphore: each close blocks a thread
}

const closerThreads = 32

func (c *closer) close(fd int) {
	c.pending.Go(func() {
		c.threads <- struct{}{}
		_ = unix.Close(fd) // nothing was written that could be lost
		<-c.threads
	})
}
