// Package netdev plans and makes the interfaces, routes and tc filters of links, by netlink.
package netdev

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/internal/linux/bridgeport"
)

// Kernel makes and removes the interfaces of links. It needs CAP_NET_ADMIN, and writes no file below /proc/sys. It lists routes and
// encrypts tunnels in the network namespace of the calling thread, whichever namespace the handle has.
type Kernel struct{ *netlink.Handle }

// bridgeMTU is less than IPv6 needs, so the kernel has no IPv6 on the bridge. Otherwise the node would take addresses and a default route
// from the routers of the VM's segment. What is forwarded between the ports may be as large as their own MTU.
const bridgeMTU = 1279

// vethMTU is the largest that a veth device can have. A bridge takes the lowest MTU of its ports, and our veth must not lower it.
const vethMTU = 65535

func (d *Device) hardware() net.HardwareAddr {
	switch {
	case d.Bridge:
		return state.HardwareAddr(d.Number, state.MACBridge)
	case strings.HasPrefix(d.Name, state.CablePrefix):
		return state.HardwareAddr(d.Number, state.MACCable)
	case strings.HasPrefix(d.Name, state.PlugPrefix):
		return state.HardwareAddr(d.Number, state.MACPlug)
	case strings.HasPrefix(d.Name, state.TestPortPrefix):
		return state.HardwareAddr(d.Number, state.MACTestPort)
	case strings.HasPrefix(d.Name, state.TesterPrefix):
		return state.HardwareAddr(d.Number, state.MACTester)
	}
	return state.HardwareAddr(d.Number, state.MACTunnel)
}

// Make creates an interface, or changes one that differs.
func (k Kernel) Make(d Device) error {
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.HardwareAddr = d.Name, d.hardware()
	if d.gateway != nil {
		attrs.HardwareAddr = d.gateway.MAC[:] // the VM sends its packets there
	}
	var link netlink.Link
	switch {
	case d.peer != "":
		attrs.MTU = vethMTU
		link = &netlink.Veth{LinkAttrs: attrs, PeerName: d.peer, PeerHardwareAddr: (&Device{Name: d.peer, Number: d.Number}).hardware()}
	case d.Bridge:
		snooping := false // without a querier in the bridge, multicast would stop after some minutes
		link = &netlink.Bridge{LinkAttrs: attrs, MulticastSnooping: &snooping}
	default:
		attrs.MTU = k.tunnelMTU(&d)
		tunnel := &netlink.Vxlan{
			LinkAttrs: attrs, VxlanId: int(d.Number), Port: int(d.Path.Port), UDPCSum: true, SrcAddr: d.Path.Local.AsSlice(),
		}
		if !d.Path.Encrypted {
			tunnel.Group = d.Path.Remote.AsSlice()
		}
		link = tunnel
	}
	existing, err := k.own(&d)
	if err == nil {
		err = dropRemote(existing, link)
	}
	switch {
	case err != nil:
		return err
	case existing != nil && same(existing, link) && k.ready(existing, &d) && (d.Bridge || existing.Attrs().MTU == attrs.MTU):
		return sendThroughWireGuard(existing, &d)
	case existing != nil && !same(existing, link):
		if err := k.LinkDel(existing); err != nil {
			return fmt.Errorf("remove %s, which differs: %w", d.Name, err)
		}
		existing = nil
	}
	if existing == nil {
		if err := k.LinkAdd(link); err != nil {
			return fmt.Errorf("make %s: %w", d.Name, err)
		}
		if existing = link; d.Note != "" {
			_ = k.LinkSetAlias(existing, d.Note) // only for people, also in the output of "palisade node bypass"
		}
	}
	if err := k.disableAutoconf(existing); err != nil {
		return err
	}
	if d.Bridge {
		attrs.MTU = bridgeMTU
	}
	if err := k.LinkSetMTU(existing, attrs.MTU); err != nil {
		return fmt.Errorf("%s: MTU: %w", d.Name, err)
	}
	switch {
	case d.Bridge:
		err = k.LinkSetARPOff(existing)
	case d.gateway != nil:
		err = k.replace(existing, d.gateway)
	case d.Master != "":
		err = k.Attach(d.Name, topology.PlaceName(d.Master, d.VLAN), d.Settings)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", d.Name, err)
	}
	if err := k.LinkSetUp(existing); err != nil {
		return fmt.Errorf("%s: up: %w", d.Name, err)
	}
	return sendThroughWireGuard(existing, &d)
}

// disableAutoconf keeps an interface from giving itself an IPv6 address. Without one, it sends nothing into the VM's segment.
func (k Kernel) disableAutoconf(link netlink.Link) error {
	const none = 1 // IN6_ADDR_GEN_MODE_NONE
	if err := k.LinkSetIP6AddrGenMode(link, none); err != nil && !errors.Is(err, unix.EAFNOSUPPORT) && !errors.Is(err, unix.EOPNOTSUPP) {
		return fmt.Errorf("%s: no IPv6 address: %w", link.Attrs().Name, err)
	}
	return nil
}

// tunnelMTU returns the MTU for a tunnel: the link's, or its bridge's if that is larger. A bridge takes the lowest MTU of its ports, so a
// smaller one would change the bridge for all of its VMs.
func (k Kernel) tunnelMTU(d *Device) int {
	if master, err := k.LinkByName(d.Master); err == nil {
		return max(d.MTU, master.Attrs().MTU)
	}
	return d.MTU
}

// ready reports whether an interface needs no change.
func (k Kernel) ready(link netlink.Link, d *Device) bool {
	a := link.Attrs()
	if d.Bridge {
		return a.Flags&net.FlagUp != 0 && a.RawFlags&unix.IFF_NOARP != 0 && a.MTU == bridgeMTU
	}
	if d.Master == "" {
		return a.Flags&net.FlagUp != 0 && a.MasterIndex == 0
	}
	master, err := k.LinkByName(d.Master)
	return err == nil && a.Flags&net.FlagUp != 0 && a.MasterIndex == master.Attrs().Index
}

// same reports whether an existing interface can stay. Only tunnels are compared in detail.
func same(current, want netlink.Link) bool {
	a, ok := current.(*netlink.Vxlan)
	b, wanted := want.(*netlink.Vxlan)
	if !wanted {
		return !ok
	}
	return ok && bytes.Equal(a.HardwareAddr, b.HardwareAddr) && a.VxlanId == b.VxlanId && a.Port == b.Port &&
		a.SrcAddr.Equal(b.SrcAddr) && a.Group.Equal(b.Group)
}

// own returns the interface that has this name, nil if there is none. It is an error if the interface is not Palisade's.
func (k Kernel) own(d *Device) (netlink.Link, error) {
	link, err := k.LinkByName(d.Name)
	if _, missing := errors.AsType[netlink.LinkNotFoundError](err); missing {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("interface %s: %w", d.Name, err)
	}
	ours := bytes.Equal(link.Attrs().HardwareAddr, d.hardware())
	if strings.HasPrefix(d.Name, state.TunnelPrefix) { // a tunnel may have the hardware address of a VM's gateway
		tunnel, isVXLAN := link.(*netlink.Vxlan)
		ours = isVXLAN && tunnel.VxlanId == int(d.Number)
	}
	if !ours {
		return nil, fmt.Errorf("interface %s exists and is not Palisade's", d.Name)
	}
	return link, nil
}

// Delete removes an interface of this feature.
func (k Kernel) Delete(d Device) error {
	link, err := k.own(&d)
	if err != nil || link == nil {
		return err
	}
	if err := k.LinkDel(link); err != nil {
		return fmt.Errorf("remove %s: %w", d.Name, err)
	}
	return nil
}

// Place makes an interface a port of a bridge. placed is false if it was one already.
func (k Kernel) Place(port, bridge string) (placed bool, err error) {
	p, err := k.LinkByName(port)
	if err != nil {
		return false, fmt.Errorf("interface %s: %w", port, err)
	}
	b, err := k.LinkByName(bridge)
	if err != nil {
		return false, fmt.Errorf("bridge %s: %w", bridge, err)
	}
	if p.Attrs().MasterIndex == b.Attrs().Index {
		return false, nil
	}
	if err := k.LinkSetMaster(p, b); err != nil {
		return false, fmt.Errorf("put %s into %s: %w", port, bridge, err)
	}
	return true, nil
}

// Attach makes an interface a port at a place, with these settings. If it needs any, or a VLAN, it is down until it has them.
func (k Kernel) Attach(port, place string, settings bridgeport.Settings) error {
	bridge, vlan := topology.SplitPlace(place)
	if vlan == 0 && settings == (bridgeport.Settings{}) {
		_, err := k.Place(port, bridge)
		return err
	}
	link, err := k.LinkByName(port)
	if err != nil {
		return fmt.Errorf("interface %s: %w", port, err)
	}
	if err := k.LinkSetDown(link); err != nil {
		return fmt.Errorf("%s: down: %w", port, err)
	}
	if _, err := k.Place(port, bridge); err != nil {
		return err
	}
	if vlan != 0 {
		if err := bridgeport.SetAccess(link.Attrs().Index, vlan); err != nil {
			return fmt.Errorf("put %s into VLAN %d: %w", port, vlan, err)
		}
	}
	if err := bridgeport.Set(link.Attrs().Index, settings); err != nil {
		return fmt.Errorf("settings of the port %s: %w", port, err)
	}
	return k.LinkSetUp(link)
}

// MTU returns the MTU of an interface.
func (k Kernel) MTU(name string) (int, error) {
	link, err := k.LinkByName(name)
	if err != nil {
		return 0, fmt.Errorf("interface %s: %w", name, err)
	}
	if match := vlanBridgeForm.FindStringSubmatch(name); match != nil && link.Attrs().MTU == bridgeMTU {
		return k.MTU(match[1]) // see MakeVLANBridge: its ports have the MTU of the parent bridge
	}
	return link.Attrs().MTU, nil
}

// Carried returns what has passed an interface in both directions.
func (k Kernel) Carried(name string) (packets, bytes uint64, err error) {
	s, err := k.Statistics(name)
	if err != nil {
		return 0, 0, err
	}
	return s.RxPackets + s.TxPackets, s.RxBytes + s.TxBytes, nil
}

// PathMTU returns the largest packet that this node sends to the far end of a link, in bytes. Somewhere on the path the limit may be lower.
func (k Kernel) PathMTU(s state.Side) (int, error) {
	return k.routeMTU(s.Far.Address, &netlink.RouteGetOptions{SrcAddr: s.Near.Address.AsSlice()})
}

// VXLANMTU returns the largest VXLAN packet that this node's tunnel sends in one piece, before encryption.
func (k Kernel) VXLANMTU(s state.Side) (int, error) {
	if !s.Sends {
		return k.PathMTU(s)
	}
	return k.routeMTU(s.Far.Address, &netlink.RouteGetOptions{SrcAddr: s.Near.Address.AsSlice(), OifIndex: state.WireGuardIndex})
}

func (k Kernel) routeMTU(to netip.Addr, options *netlink.RouteGetOptions) (int, error) {
	routes, err := k.RouteGetWithOptions(to.AsSlice(), options)
	if err != nil || len(routes) == 0 {
		return 0, fmt.Errorf("route to %s: %w", to, errors.Join(err))
	}
	if routes[0].MTU > 0 {
		return routes[0].MTU, nil
	}
	out, err := k.LinkByIndex(routes[0].LinkIndex)
	if err != nil {
		return 0, fmt.Errorf("route to %s: %w", to, err)
	}
	if to.Is6() { // an interface can have a lower MTU for IPv6
		text, _ := os.ReadFile("/proc/sys/net/ipv6/conf/" + out.Attrs().Name + "/mtu")
		if mtu, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
			return mtu, nil
		}
	}
	return out.Attrs().MTU, nil
}

// Near reports whether packets to an address need no router.
func (k Kernel) Near(to netip.Addr) bool {
	routes, err := k.RouteGet(to.AsSlice())
	return err == nil && len(routes) > 0 && routes[0].Gw == nil && routes[0].Via == nil && routes[0].Type == unix.RTN_UNICAST
}
