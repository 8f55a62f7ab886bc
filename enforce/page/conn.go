package page

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// listener accepts only connections that the kernel has redirected, up to a limit.
type listener struct {
	net.Listener
	server *Server
}

// conn is a connection with the address that the visitor called.
type conn struct {
	net.Conn
	wanted netip.AddrPort
	done   func()
}

// Accept implements net.Listener. If a connection was not redirected, Accept closes it and sends nothing, so that a port scan learns
// nothing.
func (l *listener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		wanted, err := l.server.opts.wanted(c)
		if err == nil && wanted == local(c) { // without NAT, only the address distinguishes a visitor from a direct connection to this port
			if _, redirected := l.server.opts.Lookup(wanted.Addr()); !redirected {
				err = errNotRedirected
			}
		}
		if err != nil {
			l.server.opts.Logger.Debug("closed a connection that was not redirected", "from", c.RemoteAddr(), "err", err)
			_ = c.Close()
			continue
		}
		done, ok := l.server.slots.take(remote(c))
		if !ok {
			_ = c.Close()
			continue
		}
		return &conn{Conn: c, wanted: wanted, done: sync.OnceFunc(done)}, nil
	}
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.done()
	return c.Conn.Close()
}

func local(c net.Conn) netip.AddrPort {
	a, _ := netip.ParseAddrPort(c.LocalAddr().String()) // the zero value for connections without an address
	return netip.AddrPortFrom(a.Addr().Unmap(), a.Port())
}

func remote(c net.Conn) netip.Addr {
	a, _ := netip.ParseAddrPort(c.RemoteAddr().String()) // connections without an address count as one visitor
	return a.Addr().Unmap()
}

// slots limits the number of connections, in total and for each visitor.
type slots struct {
	mu           sync.Mutex
	free         int
	mostPerGuest int
	taken        map[netip.Addr]int
}

func newSlots(limit, perGuest int) *slots {
	return &slots{free: limit, mostPerGuest: perGuest, taken: map[netip.Addr]int{}}
}

func (s *slots) take(guest netip.Addr) (done func(), ok bool) {
	if guest.Is6() {
		p, _ := guest.Prefix(64) // never out of range
		guest = p.Addr()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.free == 0 || s.taken[guest] >= s.mostPerGuest {
		return nil, false
	}
	s.free--
	s.taken[guest]++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.free++
		if s.taken[guest]--; s.taken[guest] == 0 {
			delete(s.taken, guest)
		}
	}, true
}

// errNotRedirected is returned for a connection that was made to this port itself.
var errNotRedirected = errors.New("it was not redirected")

// originalDestination returns the address that a visitor called. That is the connection's own address, unless NAT has changed it: another
// firewall on the node may translate the VM's public address.
func originalDestination(c net.Conn) (netip.AddrPort, error) {
	sc, ok := c.(syscall.Conn)
	if !ok {
		return netip.AddrPort{}, fmt.Errorf("%T is not a TCP connection", c)
	}
	here := local(c)
	raw, err := sc.SyscallConn()
	if err != nil {
		return netip.AddrPort{}, err
	}
	var wanted netip.AddrPort
	var failed error
	if err := raw.Control(func(fd uintptr) { wanted, failed = askKernel(int(fd), here.Addr().Is4()) }); err != nil {
		return netip.AddrPort{}, err
	}
	if failed != nil {
		return here, nil //nolint:nilerr // the node does not track connections, so it has no NAT
	}
	return wanted, nil
}

// askKernel reads a sockaddr_in or sockaddr_in6. Package unix has no function for this option, so two functions for other options are used,
// which read enough bytes.
func askKernel(fd int, v4 bool) (netip.AddrPort, error) {
	if v4 {
		m, err := unix.GetsockoptIPv6Mreq(fd, unix.SOL_IP, unix.SO_ORIGINAL_DST)
		if err != nil {
			return netip.AddrPort{}, err
		}
		b := m.Multiaddr // family, port, address
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte(b[4:8])), binary.BigEndian.Uint16(b[2:4])), nil
	}
	const ip6tOriginalDst = 80 // IP6T_SO_ORIGINAL_DST
	info, err := unix.GetsockoptIPv6MTUInfo(fd, unix.SOL_IPV6, ip6tOriginalDst)
	if err != nil {
		return netip.AddrPort{}, err
	}
	// The port is in network order.
	port := binary.BigEndian.Uint16(binary.NativeEndian.AppendUint16(nil, info.Addr.Port))
	return netip.AddrPortFrom(netip.AddrFrom16(info.Addr.Addr), port), nil
}
