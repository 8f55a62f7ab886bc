package netdev

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/routes"
)

// Gateway describes the host interface of a VM that this node routes, and returns the interface's MTU.
func (k Kernel) Gateway(tap string) (*state.Gateway, int, error) {
	link, err := k.LinkByName(tap)
	if err != nil {
		return nil, 0, fmt.Errorf("interface %s: %w", tap, err)
	}
	a := link.Attrs()
	g := &state.Gateway{}
	copy(g.MAC[:], a.HardwareAddr)
	addresses, err := k.AddrList(link, netlink.FAMILY_ALL)
	if err != nil {
		return nil, 0, fmt.Errorf("addresses of %s: %w", tap, err)
	}
	for _, a := range addresses {
		g.Addresses = append(g.Addresses, prefixOf(a.IPNet))
	}
	err = routes.Each(routes.Filter{Table: unix.RT_TABLE_MAIN, Link: a.Index}, func(r *routes.Route) bool {
		if r.Type == unix.RTN_UNICAST && len(r.Hops) == 1 && r.To.Bits() > 0 && r.To.Addr().IsGlobalUnicast() {
			route := state.Route{To: r.To}
			if via := r.Hops[0].Gateway; via.BitLen() == r.To.Addr().BitLen() { // setWay can't mix address families
				route.Via = via
			}
			g.Routes = append(g.Routes, route)
		}
		return true
	})
	if err != nil {
		return nil, 0, fmt.Errorf("routes to %s: %w", tap, err)
	}
	// The netlink library does not read this setting. The agent can read these files, but not write them.
	proxy, _ := os.ReadFile("/proc/sys/net/ipv4/conf/" + tap + "/proxy_arp")
	g.ProxyARP = strings.TrimSpace(string(proxy)) == "1"
	return g, a.MTU, nil
}

func prefixOf(n *net.IPNet) netip.Prefix {
	if n == nil {
		return netip.Prefix{}
	}
	a, _ := netip.AddrFromSlice(n.IP)
	bits, _ := n.Mask.Size()
	return netip.PrefixFrom(a.Unmap(), bits)
}

func netOf(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}

// replace gives a tunnel the addresses and the proxy ARP of the host interface that it replaces, because the VM expects them of its
// gateway.
func (k Kernel) replace(tunnel netlink.Link, g *state.Gateway) error {
	for _, p := range g.Addresses {
		a := &netlink.Addr{IPNet: netOf(p), Flags: unix.IFA_F_NODAD}
		if !p.Addr().IsLinkLocalUnicast() {
			a.Flags |= unix.IFA_F_NOPREFIXROUTE // routes to the VM are in a table of their own
		}
		if err := k.AddrReplace(tunnel, a); err != nil {
			return fmt.Errorf("%s: address %v: %w", tunnel.Attrs().Name, p, err)
		}
	}
	if !g.ProxyARP {
		return nil
	}
	const proxyARP = 3 // IPV4_DEVCONF_PROXY_ARP
	req := nl.NewNetlinkRequest(unix.RTM_SETLINK, unix.NLM_F_ACK)
	msg := nl.NewIfInfomsg(unix.AF_UNSPEC)
	msg.Index = int32(tunnel.Attrs().Index)
	req.AddData(msg)
	spec := nl.NewRtAttr(unix.IFLA_AF_SPEC, nil)
	spec.AddRtAttr(unix.AF_INET, nil).AddRtAttr(unix.IFLA_INET_CONF, nil).AddRtAttr(proxyARP, nl.Uint32Attr(1))
	req.AddData(spec)
	if _, err := req.Execute(unix.NETLINK_ROUTE, 0); err != nil {
		return fmt.Errorf("%s: proxy ARP: %w", tunnel.Attrs().Name, err)
	}
	return nil
}

// Free removes a VM's host interface from this node's own network, before it becomes a port of the link's bridge. If libvirt has made this
// interface and the one on the home node, both have the same hardware address, which is that of the VM's gateway. The bridge would then
// keep what the VM sends to its gateway, so Free changes the address.
func (k Kernel) Free(port string, l *state.StoredLink) error {
	link, err := k.LinkByName(port)
	if err != nil {
		return fmt.Errorf("interface %s: %w", port, err)
	}
	for _, r := range l.Gateway.Routes {
		// The hypervisor's scripts may have made the same route here as on the home node. If this node sent packets to the VM by this route, the
		// answers would not come back.
		err := k.RouteDel(&netlink.Route{LinkIndex: link.Attrs().Index, Dst: netOf(r.To)})
		if err != nil && !errors.Is(err, unix.ESRCH) {
			return fmt.Errorf("route %v to %s: %w", r.To, port, err)
		}
	}
	if fsm.MAC(link.Attrs().HardwareAddr) != l.Gateway.MAC {
		return nil
	}
	if err := k.LinkSetHardwareAddr(link, state.HardwareAddr(l.Number, state.MACGuest)); err != nil {
		return fmt.Errorf("%s: another hardware address: %w", port, err)
	}
	return nil
}
