package standin

import (
	"errors"
	"log/slog"
	"maps"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/linux/netdump"
)

// groups keeps this node in the multicast groups to which IPv6 neighbour solicitations are sent. Bridges and switches that snoop multicast
// pass a solicitation only to the members of its group.
type groups struct {
	log    *slog.Logger
	joined map[[16]byte]bool
	socket int // holds the group memberships; open while joined is not empty
}

// join joins the groups of these addresses on all bridges, and leaves all others.
func (g *groups) join(addresses []netip.Prefix) {
	wanted := map[[16]byte]bool{}
	for _, p := range addresses {
		if a := p.Addr().As16(); p.Addr().Is6() && p.IsSingleIP() {
			wanted[[16]byte{0: 0xff, 1: 2, 11: 1, 12: 0xff, 13: a[13], 14: a[14], 15: a[15]}] = true // solicited-node address, RFC 4291
		}
	}
	if maps.Equal(wanted, g.joined) {
		return
	}
	if len(g.joined) > 0 {
		defer unix.Close(g.socket) //nolint:errcheck // closed last, so that groups which stay are never left
	}
	g.joined = nil
	if len(wanted) == 0 {
		return
	}
	socket, err := unix.Socket(unix.AF_INET6, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err == nil {
		g.socket, g.joined = socket, wanted
		err = g.addMemberships()
	}
	if err != nil {
		g.log.Debug("visitors of stopped VMs may get no page by IPv6", "err", err)
	}
}

func (g *groups) addMemberships() error {
	links, err := netdump.Whole(netlink.LinkList)
	for _, link := range links {
		if !isMainBridge(link) {
			continue
		}
		for group := range g.joined {
			member := &unix.IPv6Mreq{Multiaddr: group, Interface: uint32(link.Attrs().Index)}
			if failed := unix.SetsockoptIPv6Mreq(g.socket, unix.IPPROTO_IPV6, unix.IPV6_JOIN_GROUP, member); failed != nil {
				err = errors.Join(err, failed)
				break // the bridge has no IPv6
			}
		}
	}
	return err
}
