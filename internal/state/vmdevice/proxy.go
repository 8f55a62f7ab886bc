package vmdevice

import (
	"fmt"
	"math"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/palisade/palisade/fsm"
)

// Endpoint is one side of a proxy.
type Endpoint struct {
	Protocol string     // "tcp" or "udp"
	Address  netip.Addr // an unspecified address stands for all addresses of both families
	Ports    []uint16
}

// ParseEndpoint reads the form of fsm.Device.Listen.
func ParseEndpoint(text string) (Endpoint, error) {
	invalid := func() error {
		return fmt.Errorf("%.80q is not of the form tcp:ADDRESS:PORTS or udp:ADDRESS:PORTS", text)
	}
	protocol, rest, _ := strings.Cut(text, ":")
	host, ports, err := net.SplitHostPort(rest)
	if err != nil || protocol != "tcp" && protocol != "udp" {
		return Endpoint{}, invalid()
	}
	address, err := netip.ParseAddr(host)
	if err != nil || address.Zone() != "" {
		return Endpoint{}, invalid()
	}
	e := Endpoint{Protocol: protocol, Address: address.Unmap()}
	for span := range strings.SplitSeq(ports, ",") {
		from, to, isRange := strings.Cut(strings.TrimSpace(span), "-")
		if !isRange {
			to = from
		}
		first, last := portNumber(from), portNumber(to)
		if first == 0 || last < first || len(e.Ports)+last-first >= math.MaxUint16 {
			return Endpoint{}, invalid()
		}
		for port := first; port <= last; port++ {
			e.Ports = append(e.Ports, uint16(port))
		}
	}
	return e, nil
}

// portNumber returns 0 for an invalid port.
func portNumber(text string) int {
	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return 0
	}
	return int(n)
}

// Number returns the IP protocol number.
func (e Endpoint) Number() uint8 {
	if e.Protocol == "udp" {
		return syscall.IPPROTO_UDP
	}
	return syscall.IPPROTO_TCP
}

// Listening returns a proxy's ports on the node. If ranges are given, it returns only the ports that lead to one of them in the VM, because
// that is how a block of ports acts behind NAT.
func Listening(d fsm.Device, ranges []fsm.PortRange) (Endpoint, error) {
	listen, err := ParseEndpoint(d.Listen)
	if err != nil || len(ranges) == 0 {
		return listen, err
	}
	target, err := ParseEndpoint(d.Connect)
	if err != nil { // a Unix socket: only the ports on the node have numbers
		target = listen
	}
	var ports []uint16
	for i, port := range listen.Ports {
		inside := target.Ports[min(i, len(target.Ports)-1)] // one port can be the target of all
		if slices.ContainsFunc(ranges, func(r fsm.PortRange) bool {
			return r.Protocol == target.Number() && (r.Last == 0 || r.First <= inside && inside <= r.Last)
		}) {
			ports = append(ports, port)
		}
	}
	listen.Ports = ports
	return listen, nil
}
