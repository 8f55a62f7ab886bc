package page

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// Listen opens the port of the page for each address family that this node has. Visitors' packets are still addressed to the VM, so it
// also adds routing rules that deliver these packets locally. Closing a listener removes its rules. Each listener has a method
// RoutingError() error, which reports whether its rules can still be repaired.
//
// Listen needs CAP_NET_ADMIN, and acts on the network namespace of the calling thread.
func Listen(ctx context.Context, port uint16) (listeners []net.Listener, err error) {
	for _, family := range []int{unix.AF_INET, unix.AF_INET6} {
		l, err := listenFor(ctx, family, port)
		switch {
		case errors.Is(err, unix.EAFNOSUPPORT), errors.Is(err, unix.EADDRNOTAVAIL):
		case family == unix.AF_INET6 && errors.Is(err, unix.EACCES): // the error of adding a route while IPv6 is disabled
		case err != nil:
			for _, open := range listeners {
				_ = open.Close()
			}
			return nil, err
		default:
			listeners = append(listeners, l)
		}
	}
	if len(listeners) == 0 {
		return nil, fmt.Errorf("port %d: neither IPv4 nor IPv6", port)
	}
	return listeners, nil
}

// routedListener is a listener with its routing rules.
type routedListener struct {
	net.Listener
	unroute func()

	mu        sync.Mutex
	repairErr error
}

// RoutingError returns the error of the last attempt to repair the routing rules.
func (l *routedListener) RoutingError() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.repairErr
}

func (l *routedListener) recordRepair(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.repairErr = err
}

// Close implements net.Listener.
func (l *routedListener) Close() error {
	l.unroute()
	return l.Listener.Close()
}

func listenFor(ctx context.Context, family int, port uint16) (net.Listener, error) {
	network, level, transparent := "tcp4", unix.SOL_IP, unix.IP_TRANSPARENT
	if family == unix.AF_INET6 {
		network, level, transparent = "tcp6", unix.SOL_IPV6, unix.IPV6_TRANSPARENT
	}
	config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) (failed error) {
		err := c.Control(func(fd uintptr) { failed = unix.SetsockoptInt(int(fd), level, transparent, 1) }) // to answer from the VM's address
		return errors.Join(err, failed)
	}}
	config.SetMultipathTCP(false)
	l, err := config.Listen(ctx, network, ":"+strconv.Itoa(int(port)))
	if err != nil {
		return nil, err
	}
	if err := sharePort(l); err != nil {
		_ = l.Close()
		return nil, fmt.Errorf("share port %d with listeners in VRFs: %w", port, err)
	}
	routed := &routedListener{Listener: l}
	unroute, err := route(family, routed.recordRepair)
	if err != nil {
		_ = l.Close()
		return nil, fmt.Errorf("route visitors to port %d: %w", port, err)
	}
	routed.unroute = sync.OnceFunc(unroute)
	return routed, nil
}

// sharePort lets the caller open the port again in each VRF. The option is set after the bind, so that the bind still fails if another
// program has the port.
func sharePort(l net.Listener) (failed error) {
	socket, ok := l.(syscall.Conn)
	if !ok {
		return errors.ErrUnsupported
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	err = raw.Control(func(fd uintptr) { failed = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1) })
	return errors.Join(err, failed)
}
