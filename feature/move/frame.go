package move

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
)

// To find out whether two bridges are in the same segment, one node broadcasts a frame in its bridge, and the other listens in its own.
// That needs no setting, and works also where the nodes' addresses say nothing about the networks of their VMs.

const (
	// etherType is the first EtherType that IEEE 802 reserves for experiments. All systems ignore it.
	etherType = 0x88b5
	// frameHead is the length of the Ethernet header, smallest that of the smallest frame without its checksum.
	frameHead, smallest = 14, 60
)

// token makes a frame recognizable: only nodes that were asked to listen know it.
type token [16]byte

func newToken() (t token) {
	_, _ = rand.Read(t[:]) // never fails
	return t
}

// frame returns a broadcast frame with the token.
func (t token) frame(from net.HardwareAddr) []byte {
	f := slices.Concat([]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}, from, binary.BigEndian.AppendUint16(nil, etherType), t[:])
	return append(f, make([]byte, smallest-len(f))...)
}

// announce tells the switches of a segment that a VM is reached through this interface. It sends the RARP request that QEMU sends at the
// end of a migration.
func announce(name string, vm fsm.MAC) error {
	return send(name, func(net.HardwareAddr) []byte {
		f := slices.Concat([]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}, vm[:], []byte{unix.ETH_P_RARP >> 8, unix.ETH_P_RARP & 0xff},
			[]byte{0, 1, 8, 0, 6, 4, 0, 3}, // Ethernet, IPv4, reverse request
			vm[:], make([]byte, 4), vm[:], make([]byte, 4))
		return append(f, make([]byte, smallest-len(f))...)
	})
}

// send broadcasts a frame from an interface. The frame may depend on the interface's hardware address.
func send(name string, frame func(from net.HardwareAddr) []byte) (err error) {
	dev, err := net.InterfaceByName(name)
	if err != nil {
		return fmt.Errorf("interface %s: %w", name, err)
	}
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0) // protocol 0 receives nothing
	if err != nil {
		return fmt.Errorf("packet socket: %w", err)
	}
	defer func() { err = errors.Join(err, unix.Close(fd)) }()
	f := frame(dev.HardwareAddr)
	to := &unix.SockaddrLinklayer{Protocol: binary.NativeEndian.Uint16(f[frameHead-2:]), Ifindex: dev.Index, Halen: 6}
	if err := unix.Sendto(fd, f, 0, to); err != nil {
		return fmt.Errorf("send from %s: %w", name, err)
	}
	return nil
}

// listener receives the frames of this feature on all bridges of the node, and on interfaces that are in none.
type listener struct{ socket *os.File }

func listen() (*listener, error) {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, int(bigEndian(etherType)))
	if err != nil {
		return nil, fmt.Errorf("packet socket: %w", err)
	}
	return &listener{os.NewFile(uintptr(fd), "segment frames")}, nil
}

func (l *listener) Close() error { return l.socket.Close() }

// Hear waits until the given time for a frame with the token, on an interface for which counts returns true. It returns the index of that
// interface, 0 if there was no such frame.
func (l *listener) Hear(until time.Time, t token, counts func(index int) bool) (index int, err error) {
	if err := l.socket.SetReadDeadline(until); err != nil {
		return 0, err
	}
	conn, err := l.socket.SyscallConn()
	if err != nil {
		return 0, err
	}
	var rerr error
	receive := func(fd uintptr) { index, rerr = nextFrame(int(fd), t, counts) }
	for err == nil && rerr == nil && index == 0 {
		err = conn.Read(func(fd uintptr) bool {
			receive(fd)
			return !errors.Is(rerr, unix.EAGAIN)
		})
	}
	if errors.Is(err, os.ErrDeadlineExceeded) { // on a busy machine, the frame may have come in time and still be in the queue
		err, rerr = nil, nil
		for i := 0; i < queued && err == nil && rerr == nil && index == 0; i++ {
			err = conn.Control(receive)
		}
	}
	if errors.Is(rerr, unix.EAGAIN) {
		rerr = nil
	}
	if err = errors.Join(err, rerr); err != nil {
		return 0, fmt.Errorf("packet socket: %w", err)
	}
	return index, nil
}

// queued is the largest number of frames that Hear reads after its deadline. Without a limit, a flood could keep it reading.
const queued = 256

// nextFrame reads one frame without waiting. It returns the index of its interface if it is the frame that Hear waits for, and 0 otherwise.
func nextFrame(fd int, t token, counts func(index int) bool) (index int, err error) {
	buf := make([]byte, smallest)
	n, from, err := unix.Recvfrom(fd, buf, 0)
	if err != nil {
		return 0, err
	}
	at, ok := from.(*unix.SockaddrLinklayer)
	if ok && at.Pkttype != unix.PACKET_OUTGOING && n >= frameHead+len(t) &&
		token(buf[frameHead:frameHead+len(t)]) == t && counts(at.Ifindex) {
		return at.Ifindex, nil
	}
	return 0, nil
}

func bigEndian(v uint16) uint16 {
	return binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, v))
}
