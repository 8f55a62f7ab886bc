package move

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
)

// frameToFarEnd returns a test frame for a link of this node, and the question that lets the far end listen for it. Neither the VM nor its
// segment sees the frame.
func (m *mover) frameToFarEnd(l *state.StoredLink) (protocol.HearQuestion, []byte) {
	q := hearAtHome(l)
	if l.Home.Node == m.node.ID {
		q.Link = l.Number
	}
	return q, m.testFrame(l, q.Token)
}

// testFrame returns the frame of frameToFarEnd with a given token.
func (m *mover) testFrame(l *state.StoredLink, token ether.Token) []byte {
	from, to := byte(state.MACBridge), byte(state.MACTunnel)
	if l.Home.Node == m.node.ID {
		from, to = state.MACGuest, state.MACBridge // VXLAN drops what seems to come from its own interface
	}
	frame := token.Frame(state.HardwareAddr(l.Number, from))
	copy(frame, state.HardwareAddr(l.Number, to))
	return frame
}

// padded returns a frame that is filled up to size bytes.
func padded(frame []byte, size int) []byte {
	return append(frame, make([]byte, max(size-len(frame), 0))...)
}

// sendIntoTunnel sends a frame through a link, on the way that the VM's frames take.
func sendIntoTunnel(l *state.StoredLink, frame []byte) error {
	return ether.Send(l.TunnelName(), func(net.HardwareAddr) []byte { return frame })
}

// sendWhole sends a frame from the home node through a link, but in clear text, and in a packet that no router may fragment.
func sendWhole(l *state.StoredLink, frame []byte) error {
	level, option, probe := unix.IPPROTO_IP, unix.IP_MTU_DISCOVER, unix.IP_PMTUDISC_PROBE
	if l.Away.Address.Is6() {
		level, option, probe = unix.IPPROTO_IPV6, unix.IPV6_MTU_DISCOVER, unix.IPV6_PMTUDISC_PROBE
	}
	_, err := sendVXLAN(l, l.Home.Address, l.Away.Address, frame, func(fd int) error { return unix.SetsockoptInt(fd, level, option, probe) })
	return err
}

// sendEncrypted sends a frame of a link through WireGuard, even if the link's tunnel does not.
func sendEncrypted(l *state.StoredLink, s state.Side, frame []byte) error {
	_, err := sendVXLAN(l, s.Near.Address, s.Far.Address, frame, bindToWireGuard)
	return err
}

func bindToWireGuard(fd int) error { return unix.BindToDevice(fd, state.WireGuardName) }

// sendVXLAN sends a frame of a link as the kernel does, from a socket on which it has called configure. dropped is true if this node's
// firewall has stopped the packet.
func sendVXLAN(l *state.StoredLink, from, to netip.Addr, frame []byte, configure func(fd int) error) (dropped bool, err error) {
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(from, 0)))
	if err != nil {
		return false, fmt.Errorf("test the path of a tunnel: %w", err)
	}
	defer func() { _ = conn.Close() }()
	raw, err := conn.SyscallConn()
	if err != nil {
		return false, err
	}
	var refused error
	if err := raw.Control(func(fd uintptr) { refused = configure(int(fd)) }); errors.Join(err, refused) != nil {
		return false, fmt.Errorf("test the path of a tunnel: %w", errors.Join(err, refused))
	}
	const valid = 8 // the flag that there is an identifier (RFC 7348)
	head := []byte{valid, 0, 0, 0, byte(l.Number >> 16), byte(l.Number >> 8), byte(l.Number), 0}
	_ = conn.SetWriteDeadline(time.Now().Add(protocol.HearTime))
	// Errors such as "message too long" are ignored: then nothing arrives.
	_, err = conn.WriteToUDPAddrPort(append(head, frame...), netip.AddrPortFrom(to, l.Port))
	return errors.Is(err, unix.EPERM), nil
}
