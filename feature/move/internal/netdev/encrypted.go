package netdev

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/feature/move/internal/state"
)

// An encrypted tunnel has no remote address of its own. Instead, the default entry of its forwarding table names the far end together with
// the WireGuard interface. So a tunnel can change to encryption without leaving its bridge, where spanning tree would hold it back.

// Encrypts reports whether a tunnel exists, and sends only through WireGuard.
func (k Kernel) Encrypts(name string) bool {
	link, _ := k.LinkByName(name) // a missing tunnel encrypts nothing
	tunnel, isVXLAN := link.(*netlink.Vxlan)
	return isVXLAN && len(tunnel.Group) == 0
}

// dropRemote takes the remote address from an existing tunnel if the wanted one is encrypted.
func dropRemote(existing, wanted netlink.Link) error {
	has, isVXLAN := existing.(*netlink.Vxlan)
	want, wantsVXLAN := wanted.(*netlink.Vxlan)
	if !isVXLAN || !wantsVXLAN || len(has.Group) == 0 || len(want.Group) > 0 {
		return nil
	}
	msg := nl.NewIfInfomsg(unix.AF_UNSPEC)
	msg.Index = int32(has.Index)
	info := nl.NewRtAttr(unix.IFLA_LINKINFO, nil)
	info.AddRtAttr(nl.IFLA_INFO_KIND, nl.NonZeroTerminated(has.Type()))
	if data := info.AddRtAttr(nl.IFLA_INFO_DATA, nil); has.Group.To4() != nil {
		data.AddRtAttr(nl.IFLA_VXLAN_GROUP, net.IPv4zero.To4())
	} else {
		data.AddRtAttr(nl.IFLA_VXLAN_GROUP6, net.IPv6zero)
	}
	req := nl.NewNetlinkRequest(unix.RTM_NEWLINK, unix.NLM_F_ACK) // netlink.LinkModify also sends attributes that can't be changed
	req.AddData(msg)
	req.AddData(info)
	if _, err := req.Execute(unix.NETLINK_ROUTE, 0); err != nil {
		return fmt.Errorf("%s: end clear text: %w", has.Name, err)
	}
	has.Group = nil
	return nil
}

// sendThroughWireGuard gives an encrypted tunnel its destination. It does nothing for other interfaces.
func sendThroughWireGuard(link netlink.Link, d *Device) error {
	if !d.Path.Encrypted {
		return nil
	}
	entry := func(op, flags int, reach uint16, attrs ...*nl.RtAttr) ([][]byte, error) {
		req := nl.NewNetlinkRequest(op, flags|unix.NLM_F_ACK)
		req.AddData(&netlink.Ndmsg{Family: unix.AF_BRIDGE, Index: uint32(link.Attrs().Index), State: reach, Flags: netlink.NTF_SELF})
		req.AddData(nl.NewRtAttr(netlink.NDA_LLADDR, make([]byte, 6))) // the default entry
		for _, a := range attrs {
			req.AddData(a)
		}
		return req.Execute(unix.NETLINK_ROUTE, 0)
	}
	found, err := entry(unix.RTM_GETNEIGH, 0, 0)
	if err == nil && len(found) > 0 {
		if has, err := netlink.NeighDeserialize(found[0]); err == nil && has.IP.Equal(d.Path.Remote.AsSlice()) {
			return nil
		}
		_, err = entry(unix.RTM_DELNEIGH, 0, 0)
	}
	if err == nil || errors.Is(err, unix.ENOENT) {
		_, err = entry(unix.RTM_NEWNEIGH, unix.NLM_F_CREATE|unix.NLM_F_APPEND, netlink.NUD_PERMANENT,
			nl.NewRtAttr(netlink.NDA_DST, d.Path.Remote.AsSlice()), nl.NewRtAttr(netlink.NDA_IFINDEX, nl.Uint32Attr(state.WireGuardIndex)))
	}
	if err != nil {
		return fmt.Errorf("%s: send through %s: %w", d.Name, state.WireGuardName, err)
	}
	return nil
}

// OtherWireGuard returns the hoster's WireGuard interface through which packets between two addresses leave this node, "" if there is none.
func (k Kernel) OtherWireGuard(from, to netip.Addr) string {
	routes, err := k.RouteGetWithOptions(to.AsSlice(), &netlink.RouteGetOptions{SrcAddr: from.AsSlice()})
	if err != nil || len(routes) == 0 {
		return ""
	}
	out, err := k.LinkByIndex(routes[0].LinkIndex)
	if err != nil || out.Type() != "wireguard" {
		return ""
	}
	return out.Attrs().Name
}

// BehindRouter reports whether the route to an address has a gateway.
func (k Kernel) BehindRouter(to netip.Addr) bool {
	routes, err := k.RouteGet(to.AsSlice())
	return err == nil && len(routes) > 0 && (routes[0].Gw != nil || routes[0].Via != nil)
}

// RoutedOnlyBySource reports whether this node has a route to the far end of a link, but only for packets that have their source address.
func (k Kernel) RoutedOnlyBySource(s state.Side) bool {
	if _, err := k.RouteGet(s.Far.Address.AsSlice()); err == nil {
		return false
	}
	_, err := k.PathMTU(s)
	return err == nil
}
