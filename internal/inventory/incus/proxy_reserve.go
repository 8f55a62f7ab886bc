package incus

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/vmdevice"
)

// listeners has the addresses of listening TCP sockets, by port.
type listeners map[uint16][]netip.Addr

func (l listeners) conflict(e vmdevice.Endpoint) bool {
	overlaps := func(a netip.Addr) bool { return a == e.Address || a.IsUnspecified() || e.Address.IsUnspecified() }
	return slices.ContainsFunc(e.Ports, func(port uint16) bool { return slices.ContainsFunc(l[port], overlaps) })
}

// conflictGrace is how long an unknown listener must have a reserved port before that is released. Processes and sockets can't be read at
// one instant, so the listener may be the instance's own proxy, which has just started or is ending.
const conflictGrace = time.Second

// reservation has TCP ports that stay blocked while their proxy is not known to run. The daemon announces a start a second or more after a
// proxy has begun to serve, so a blocked customer could otherwise serve by restarting.
type reservation struct {
	ports      vmdevice.Endpoint
	takenSince time.Time // zero unless an unknown listener has one of the ports
}

// reservations are indexed by the listen address of the proxy.
type reservations map[string]reservation

// renew marks the devices whose ports are reserved now, and returns their reservations. Ports are reserved only for a proxy that has had
// them on this node, and only until another program listens on them.
func (r reservations) renew(local []instance, known knownVMs, list func() (listeners, error)) reservations {
	list = sync.OnceValues(list)
	next, ofProxies := reservations{}, sync.OnceValue(func() listeners { return proxyListeners(local) })
	for _, in := range local {
		vm := known.byID(in.id)
		for name, d := range in.Devices {
			if d.Proxy == proxyListening || !d.listensOnNode() || vm == nil || vm.Node != known.node {
				continue
			}
			hadPorts := slices.ContainsFunc(vm.Devices, func(before fsm.Device) bool { return before.Listen == d.Listen })
			ports, err := vmdevice.ParseEndpoint(d.Listen)
			if !hadPorts || err != nil || ports.Protocol != "tcp" || ofProxies().conflict(ports) {
				continue
			}
			var since time.Time
			if open, err := list(); d.Proxy != proxyStarting && (err != nil || open.conflict(ports)) { // in doubt, the ports are released
				since = cmp.Or(r[d.Listen].takenSince, time.Now())
			}
			d.reserved = since.IsZero() || time.Since(since) < conflictGrace
			in.Devices[name], next[d.Listen] = d, reservation{ports, since}
		}
	}
	return next
}

// proxyListeners returns the TCP ports that the proxies of instances are known to have.
func proxyListeners(local []instance) listeners {
	found := listeners{}
	for _, in := range local {
		for _, d := range in.Devices {
			if e, err := vmdevice.ParseEndpoint(d.Listen); err == nil && d.Proxy == proxyListening && e.Protocol == "tcp" {
				for _, port := range e.Ports {
					found[port] = append(found[port], e.Address)
				}
			}
		}
	}
	return found
}

// anyTaken reports whether a program may be listening on one of the reserved ports.
func (r reservations) anyTaken() bool {
	list := sync.OnceValues(tcpListeners)
	for _, one := range r {
		if open, err := list(); err != nil || open.conflict(one.ports) {
			return true
		}
	}
	return false
}

// tcpListeners asks sock_diag(7) for listening sockets alone. /proc/net/tcp would also list every connection of every proxy.
func tcpListeners() (listeners, error) {
	const (
		requestSize, statesOffset = 56, 4 // struct inet_diag_req_v2
		portOffset, addressOffset = 4, 8  // struct inet_diag_msg
	)
	conn, err := netlink.Dial(unix.NETLINK_SOCK_DIAG, nil)
	if err != nil {
		return nil, fmt.Errorf("list listening sockets: %w", err)
	}
	defer func() { _ = conn.Close() }()
	found := listeners{}
	for family, size := range map[byte]int{unix.AF_INET: 4, unix.AF_INET6: 16} {
		request := make([]byte, requestSize)
		request[0], request[1] = family, unix.IPPROTO_TCP
		binary.NativeEndian.PutUint32(request[statesOffset:], 1<<unix.BPF_TCP_LISTEN)
		header := netlink.Header{Type: unix.SOCK_DIAG_BY_FAMILY, Flags: netlink.Request | netlink.Dump}
		sockets, err := conn.Execute(netlink.Message{Header: header, Data: request})
		if err != nil {
			return nil, fmt.Errorf("list listening sockets: %w", err)
		}
		for _, s := range sockets {
			if len(s.Data) >= addressOffset+size {
				address, _ := netip.AddrFromSlice(s.Data[addressOffset:][:size])
				port := binary.BigEndian.Uint16(s.Data[portOffset:])
				found[port] = append(found[port], address.Unmap())
			}
		}
	}
	return found, nil
}
