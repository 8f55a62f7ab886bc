package fleet

import (
	"context"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// strict is reverse path filtering (RFC 3704): a router with these rules drops a packet if it would not send the answer through the
// interface on which the packet arrived.
const strict = `table inet strict {
	chain in {
		type filter hook prerouting priority raw;
		ip6 saddr { ::, fe80::/10 } accept
		fib saddr . iif oif missing counter drop
	}
}
`

// upstream returns the namespace and the bridge that connect the nodes of a segment.
func (s state) upstream(segment int) (ns, bridge string) {
	if s.Segments < 2 {
		return s.outside(), "br0"
	}
	return s.router(), "br" + strconv.Itoa(segment+1)
}

func (s state) outside() string { return s.Prefix + "-n0" }
func (s state) router() string  { return s.Prefix + "-r0" }

// outsideAddrs returns the addresses of the outside host.
func (s state) outsideAddrs() []netip.Addr {
	if s.Segments < 2 {
		return s.Subnet.gateway()
	}
	return s.Subnet.client().node(1)
}

// AddStranger gives the outside host its n-th further IPv4 address, from 1 to 254, and returns it. Unlike the host's own addresses, it is
// not protected, so nodes treat it like any address of the Internet.
func (f *Fleet) AddStranger(ctx context.Context, n int) (netip.Addr, error) {
	s := f.snapshot()
	network, device := s.Subnet, "br0"
	if s.Segments > 1 {
		network, device = s.Subnet.client(), "eth0"
	}
	address := network.stranger(n)
	return address, ip(ctx, s.outside(), fmt.Sprintf("address replace %s/32 dev %s", address, device))
}

// outsideNetwork makes the host outside the fleet, and the bridge that connects the nodes to it. If the nodes are in several segments, a
// router with a bridge for each segment takes the place of that bridge.
func (f *Fleet) outsideNetwork(ctx context.Context) error {
	s := f.snapshot()
	if err := f.addNamespace(ctx, s.outside()); err != nil {
		return err
	}
	if s.Segments > 1 {
		return f.router(ctx, s)
	}
	if err := setSysctls(s.outside(), forwarding()); err != nil {
		return err
	}
	return ip(ctx, s.outside(), append(bridge("br0", bridgeMAC(0xfe)), assign("br0", s.outsideAddrs())...)...)
}

// router makes the router with a bridge for each segment, and connects the outside host to it.
func (f *Fleet) router(ctx context.Context, s state) error {
	ns := s.router()
	if err := f.addNamespace(ctx, ns); err != nil {
		return err
	}
	if err := setSysctls(ns, forwarding()); err != nil {
		return err
	}
	lines := []string{
		fmt.Sprintf("link add outside address %s type veth peer name eth0 netns %s", gatewayMAC(0), s.outside()),
		"link set outside up",
	}
	lines = append(lines, assign("outside", s.Subnet.client().gateway())...)
	for i := range s.Segments {
		_, name := s.upstream(i)
		lines = append(lines, bridge(name, gatewayMAC(i+1))...)
		lines = append(lines, assign(name, s.Subnet.segment(i).gateway())...)
	}
	if err := ip(ctx, ns, lines...); err != nil {
		return err
	}
	lines = append([]string{"link set eth0 up"}, assign("eth0", s.outsideAddrs())...)
	if err := ip(ctx, s.outside(), append(lines, defaultRoutes(s.Subnet.client())...)...); err != nil {
		return err
	}
	_, err := tool(ctx, strict, "ip", "netns", "exec", ns, "nft", "-f", "-")
	return err
}

// nodeNetwork makes a node's bridge, with an uplink to the bridge of its segment.
func (f *Fleet) nodeNetwork(ctx context.Context, n Node, i int) error {
	if err := f.addNamespace(ctx, n.Netns); err != nil {
		return err
	}
	if err := setSysctls(n.Netns, forwarding()); err != nil {
		return err
	}
	s := f.snapshot()
	ns, master := s.upstream(n.Segment)
	up := "up" + strconv.Itoa(i)
	if err := ip(ctx, ns,
		fmt.Sprintf("link add %s type veth peer name eth0 address %s netns %s", up, uplinkMAC(i), n.Netns),
		fmt.Sprintf("link set %s addrgenmode none", up),
		fmt.Sprintf("link set %s master %s up", up, master),
	); err != nil {
		return err
	}
	lines := append(bridge("br0", bridgeMAC(i)),
		"link set eth0 addrgenmode none",
		"link set eth0 master br0 up")
	own := s.Subnet.segment(n.Segment)
	lines = append(lines, assign("br0", own.node(i))...)
	return ip(ctx, n.Netns, append(lines, defaultRoutes(own)...)...)
}

// Unplug takes down a node's uplink. To all other nodes, the node seems dead, with its agent and its guests. PlugIn brings the uplink back.
func (f *Fleet) Unplug(ctx context.Context, node string) error { return f.uplink(ctx, node, "down") }

// PlugIn brings up the uplink that Unplug took down.
func (f *Fleet) PlugIn(ctx context.Context, node string) error { return f.uplink(ctx, node, "up") }

func (f *Fleet) uplink(ctx context.Context, node, state string) error {
	n, err := f.Node(node)
	if err != nil {
		return err
	}
	ns, _ := f.snapshot().upstream(n.Segment)
	return ip(ctx, ns, fmt.Sprintf("link set up%s %s", strings.TrimPrefix(n.Name, "node-"), state))
}

// bridge returns the commands that make a bridge. The bridge gets a fixed MAC address. Otherwise its address would change when interfaces
// are added to it or removed.
func bridge(name, mac string) []string {
	return []string{
		"link add " + name + " address " + mac + " type bridge stp_state 0 forward_delay 0 mcast_snooping 0",
		"link set " + name + " up",
	}
}

// assign returns the commands that give addresses to a device.
func assign(dev string, addrs []netip.Addr) []string {
	var lines []string
	for _, a := range addrs {
		if a.Is4() {
			lines = append(lines, fmt.Sprintf("addr add %s/16 dev %s", a, dev))
		} else {
			lines = append(lines, fmt.Sprintf("addr add %s/64 dev %s nodad", a, dev))
		}
	}
	return lines
}

func defaultRoutes(s subnet) []string {
	g := s.gateway()
	return []string{fmt.Sprintf("route add default via %s", g[0]), fmt.Sprintf("route add default via %s", g[1])}
}
