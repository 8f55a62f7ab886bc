package ether

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/packetsock"
)

// Listener receives the frames of one EtherType or sender on all bridges of the node, and on interfaces that are in none.
type Listener struct {
	socket  *os.File
	onPorts bool
}

// Ingress says where and how a frame arrived.
type Ingress struct {
	Index  int // of the interface; 0: no frame arrived
	Tagged bool
	VLAN   uint16 // of a tagged frame; only a listener on ports knows it
}

// Listen returns a listener. With onPorts, it also receives frames on the ports of bridges, with their VLAN tags. Then the kernel runs its
// filter for every packet that arrives at the node, so only nodes with bridges that filter VLANs use that.
func Listen(protocol uint16, onPorts bool) (*Listener, error) {
	if onPorts {
		return listenOnPorts(field{unix.BPF_H, TypeOffset, uint32(protocol)}) // the kernel has taken the tag out of the frame
	}
	socket, err := packetsock.Listen(packetsock.Options{Protocol: protocol})
	if err != nil {
		return nil, err
	}
	return &Listener{socket: socket}, nil
}

// ListenFor returns a listener for all frames from one sender. It costs as much as Listen with onPorts.
func ListenFor(sender fsm.MAC) (*Listener, error) {
	const senderOffset = 6
	return listenOnPorts(field{unix.BPF_W, senderOffset, binary.BigEndian.Uint32(sender[:4])},
		field{unix.BPF_H, senderOffset + 4, uint32(binary.BigEndian.Uint16(sender[4:]))})
}

// field is a value that a frame must have at an offset.
type field struct {
	size          uint16 // as in BPF
	offset, value uint32
}

// listenOnPorts returns a listener on all interfaces for the frames that have all fields.
func listenOnPorts(fields ...field) (*Listener, error) {
	var filter []unix.SockFilter
	for _, f := range fields {
		filter = append(filter,
			unix.SockFilter{Code: unix.BPF_LD | f.size | unix.BPF_ABS, K: f.offset},
			unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: f.value, Jt: 1},
			unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K})
	}
	socket, err := packetsock.Listen(packetsock.Options{
		Protocol: unix.ETH_P_ALL, Filter: append(filter, unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: MinFrameSize}),
		Prepare: func(fd int) error {
			_ = unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_IGNORE_OUTGOING, 1) // only saves work; old kernels lack it
			return unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_AUXDATA, 1)
		},
	})
	if err != nil {
		return nil, err
	}
	return &Listener{socket: socket, onPorts: true}, nil
}

// ListenOn returns a listener for all frames that arrive at one interface.
func ListenOn(name string) (*Listener, error) {
	dev, err := net.InterfaceByName(name)
	if err != nil {
		return nil, fmt.Errorf("interface %s: %w", name, err)
	}
	socket, err := packetsock.Listen(packetsock.Options{Protocol: unix.ETH_P_ALL, Index: dev.Index})
	if err != nil {
		return nil, err
	}
	return &Listener{socket: socket}, nil
}

// Close closes the socket.
func (l *Listener) Close() error { return l.socket.Close() }

// Hear waits until the given time for a frame with the token for which counts returns true, and returns where it arrived.
func (l *Listener) Hear(until time.Time, t Token, counts func(Ingress) bool) (heard Ingress, err error) {
	err = l.Read(until, func(at Ingress, frame []byte) bool {
		if len(frame) >= HeaderSize+len(t) && Token(frame[HeaderSize:HeaderSize+len(t)]) == t && counts(at) {
			heard = at
		}
		return heard.Index != 0
	})
	return heard, err
}

// queued is the largest number of frames that Read reads after its deadline. Without a limit, a flood could keep it reading.
const queued = 256

// Read calls take with the beginning of each frame that arrives, until take returns true or the time has come.
func (l *Listener) Read(until time.Time, take func(at Ingress, frame []byte) (done bool)) error {
	if err := l.socket.SetReadDeadline(until); err != nil {
		return err
	}
	conn, err := l.socket.SyscallConn()
	if err != nil {
		return err
	}
	var done bool
	var rerr error
	receive := func(fd uintptr) { done, rerr = l.next(int(fd), take) }
	for err == nil && rerr == nil && !done {
		err = conn.Read(func(fd uintptr) bool {
			receive(fd)
			return !errors.Is(rerr, unix.EAGAIN)
		})
	}
	if errors.Is(err, os.ErrDeadlineExceeded) { // on a busy machine, the frame may have come in time and still be in the queue
		err, rerr = nil, nil
		for i := 0; i < queued && err == nil && rerr == nil && !done; i++ {
			err = conn.Control(receive)
		}
	}
	if errors.Is(rerr, unix.EAGAIN) {
		rerr = nil
	}
	if err = errors.Join(err, rerr); err != nil {
		return fmt.Errorf("packet socket: %w", err)
	}
	return nil
}

// next passes one frame to take, without waiting for it.
func (l *Listener) next(fd int, take func(Ingress, []byte) bool) (done bool, err error) {
	frame, control := make([]byte, MinFrameSize), packetsock.NewControl()
	n, controlSize, _, from, err := unix.Recvmsg(fd, frame, control, 0)
	if err != nil {
		return false, err
	}
	address, ok := from.(*unix.SockaddrLinklayer)
	if !ok || address.Pkttype == unix.PACKET_OUTGOING {
		return false, nil
	}
	// The kernel removes the tag of a VLAN for which it has no interface, and marks the frame as one for another host.
	at := Ingress{Index: address.Ifindex, Tagged: address.Pkttype == unix.PACKET_OTHERHOST}
	if l.onPorts {
		at.VLAN = packetsock.VLANOf(control[:controlSize])
		at.Tagged = at.VLAN != 0
	}
	return take(at, frame[:n]), nil
}
