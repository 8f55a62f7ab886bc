// Package packetsock sends and receives whole Ethernet frames.
package packetsock

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Send sends frames from the interface with this index.
func Send(index int, frames ...[]byte) error {
	return WithSender(index, func(send func(frame []byte) error) error {
		for _, frame := range frames {
			if err := send(frame); err != nil {
				return err
			}
		}
		return nil
	})
}

// WithSender calls use with a function that sends a frame from the interface with this index. That function is fast, whereas closing the
// socket afterwards takes milliseconds.
func WithSender(index int, use func(send func(frame []byte) error) error) (err error) {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0) // protocol 0 receives nothing
	if err != nil {
		return fmt.Errorf("open a packet socket: %w", err)
	}
	defer func() { err = errors.Join(err, unix.Close(fd)) }()
	return use(func(frame []byte) error {
		const typeOffset = 12
		to := &unix.SockaddrLinklayer{Protocol: binary.NativeEndian.Uint16(frame[typeOffset:]), Ifindex: index, Halen: 6}
		if err := unix.Sendto(fd, frame, 0, to); err != nil {
			return fmt.Errorf("send from interface %d: %w", index, err)
		}
		return nil
	})
}

// Options say which frames a socket receives.
type Options struct {
	Protocol uint16             // an EtherType, or unix.ETH_P_ALL
	Index    int                // of an interface; 0 for all
	Filter   []unix.SockFilter  // may be nil
	Prepare  func(fd int) error // sets further options; may be nil
}

// Listen returns a socket that supports deadlines. It receives nothing before its filter is in place.
func Listen(o Options) (*os.File, error) {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("open a packet socket: %w", err)
	}
	if o.Filter != nil {
		err = unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER,
			&unix.SockFprog{Len: uint16(len(o.Filter)), Filter: &o.Filter[0]})
	}
	if err == nil && o.Prepare != nil {
		err = o.Prepare(fd)
	}
	if err == nil {
		networkOrder := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, o.Protocol))
		err = unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: networkOrder, Ifindex: o.Index})
	}
	if err != nil {
		return nil, fmt.Errorf("set up a packet socket: %w", errors.Join(err, unix.Close(fd)))
	}
	return os.NewFile(uintptr(fd), "packet socket"), nil
}
