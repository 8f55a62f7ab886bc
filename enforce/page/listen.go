package page

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

const (
	// visitorMark is the packet mark that the rules of package nft give to visitors. It is also the number of their routing table.
	visitorMark = 0x70616c02
	// rulePriority puts the routing rule before those of VRFs and VPNs.
	rulePriority = 10
	// repairEvery is how often the rule is added again: systemd-networkd deletes rules of others when it configures an interface.
	repairEvery = 2 * time.Second
)

// Listen opens the port of the page for each address family that this node has. Visitors' packets still have the address of the VM, so
// Listen also adds a routing rule that delivers them to this node. Closing a listener removes its rule. Listen needs CAP_NET_ADMIN, and
// acts on the network namespace of the calling thread.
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

// routedListener is a listener with its routing rule.
type routedListener struct {
	net.Listener
	unroute func()
}

// Close implements net.Listener.
func (l routedListener) Close() error {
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
	unroute, err := route(family, port)
	if err != nil {
		_ = l.Close()
		return nil, fmt.Errorf("route visitors to port %d: %w", port, err)
	}
	return routedListener{l, sync.OnceFunc(unroute)}, nil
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

// route makes the kernel deliver all marked packets for the port to this node. The rule names the port, because with src_valid_mark or
// tcp_fwmark_accept the kernel also uses the mark to route the answers. If an agent is killed, its rule stays until the next page is
// closed, and matches only visitors.
func route(family int, port uint16) (unroute func(), err error) {
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE) // stays in this namespace, whichever thread removes the rule
	if err != nil {
		return nil, err
	}
	const loopback = 1 // its index in every namespace
	everything := &net.IPNet{IP: net.IPv6zero, Mask: net.CIDRMask(0, 128)}
	if family == unix.AF_INET {
		everything = &net.IPNet{IP: net.IPv4zero.To4(), Mask: net.CIDRMask(0, 32)}
	}
	local := &netlink.Route{Table: visitorMark, Dst: everything, Type: unix.RTN_LOCAL, Scope: unix.RT_SCOPE_HOST, LinkIndex: loopback}
	rule := netlink.NewRule()
	rule.Family, rule.Priority, rule.Table, rule.Mark = family, rulePriority, visitorMark, visitorMark
	rule.Dport = netlink.NewRulePortRange(port, port)
	add := func() error {
		if err := h.RouteReplace(local); err != nil {
			return err
		}
		if err := h.RuleAdd(rule); !errors.Is(err, unix.EEXIST) {
			return err
		}
		return nil
	}
	stop, repairing := make(chan struct{}), &sync.WaitGroup{}
	unroute = func() {
		close(stop)
		repairing.Wait()
		_, _ = h.RuleDel(rule), h.RouteDel(local) // another program may have removed them
		h.Close()
	}
	if err := add(); err != nil {
		unroute()
		return nil, err
	}
	repairing.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(repairEvery):
				_ = add() // until it works again, visitors get no page, and the VM stays blocked
			}
		}
	})
	return unroute, nil
}
