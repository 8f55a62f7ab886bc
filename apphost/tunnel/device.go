package tunnel

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/linux/namespace"
)

// within runs f on a thread in a network namespace. Sockets that f opens belong to the namespace, also when other threads use them.
func within(ns *os.File, f func() error) error { return namespace.Do(int(ns.Fd()), f) }

// configure gives the device its addresses and routes, and brings it up.
func configure(namespace *os.File, o Options) error {
	h, err := netlink.NewHandleAt(netns.NsHandle(namespace.Fd()), unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	defer h.Close()
	link, err := h.LinkByName(o.Name)
	if err != nil {
		return err
	}
	for _, p := range o.Addresses {
		a := &netlink.Addr{IPNet: ipNet(p)}
		if p.Addr().Is6() {
			a.Flags = unix.IFA_F_NODAD // nobody else is in the tunnel, and the address is needed now
		}
		if err := h.AddrReplace(link, a); err != nil && !withoutIPv6(p, err) {
			return fmt.Errorf("add the address %s: %w", p, err)
		}
	}
	if err := h.LinkSetUp(link); err != nil {
		return err
	}
	if !o.Gateway {
		return nil
	}
	if lo, err := h.LinkByName("lo"); err != nil {
		return err
	} else if err := h.LinkSetUp(lo); err != nil {
		return err
	}
	for _, p := range o.Addresses {
		all := netip.PrefixFrom(netip.IPv4Unspecified(), 0)
		if p.Addr().Is6() {
			all = netip.PrefixFrom(netip.IPv6Unspecified(), 0)
		}
		if err := h.RouteReplace(&netlink.Route{LinkIndex: link.Attrs().Index, Dst: ipNet(all)}); err != nil && !withoutIPv6(p, err) {
			return fmt.Errorf("add the route to %s: %w", all, err)
		}
	}
	return nil
}

// withoutIPv6 reports whether a kernel refused an IPv6 address because IPv6 is switched off there. The tunnel then has IPv4 alone.
func withoutIPv6(p netip.Prefix, err error) bool {
	return p.Addr().Is6() && (errors.Is(err, unix.EACCES) || errors.Is(err, unix.EPERM) || errors.Is(err, unix.EOPNOTSUPP) ||
		errors.Is(err, unix.EAFNOSUPPORT))
}

func ipNet(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}
