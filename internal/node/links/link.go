package links

import (
	"encoding/binary"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
)

// Link is a network interface of this node, as the kernel reports it.
type Link struct {
	Index      int
	Name       string
	MAC        fsm.MAC // zero if it has no Ethernet address
	Kind       string  // as in "ip -details link": tun, veth, bridge, macvtap, …; "" for hardware
	Master     int     // index of the bridge or other interface that it is a port of; 0: none
	MasterKind string  // bridge, openvswitch, bond, …; "" without a master
	Flags      uint32  // unix.IFF_UP and so on
	Lower      int     // index of the interface below a VLAN; 0 if this is not a VLAN
	// FiltersVLANs is true for a bridge whose ports are members of VLANs ("VLAN-aware").
	FiltersVLANs bool
}

// Change is one interface before and after a change. Before is zero if the interface is new, Now if it is gone.
type Change struct{ Before, Now Link }

// Rewired reports whether the interface was added, removed, renamed or given another master.
func (c Change) Rewired() bool { return c.Before.Name != c.Now.Name || c.Before.Master != c.Now.Master }

// parseLink reads one message. The index is 0 if the message is not about an interface itself: bridges report their ports in the same
// multicast group, and report a port as deleted when it leaves the bridge.
func parseLink(msg netlink.Message) (Link, error) {
	if t := msg.Header.Type; t != unix.RTM_NEWLINK && t != unix.RTM_DELLINK || len(msg.Data) < unix.SizeofIfInfomsg ||
		msg.Data[0] != unix.AF_UNSPEC {
		return Link{}, nil
	}
	order := binary.NativeEndian
	l := Link{Index: int(int32(order.Uint32(msg.Data[4:]))), Flags: order.Uint32(msg.Data[8:])}
	ad, err := netlink.NewAttributeDecoder(msg.Data[unix.SizeofIfInfomsg:])
	if err != nil {
		return Link{}, err
	}
	for ad.Next() {
		switch ad.Type() {
		case unix.IFLA_IFNAME:
			l.Name = ad.String()
		case unix.IFLA_ADDRESS:
			if hw := ad.Bytes(); len(hw) == len(l.MAC) {
				l.MAC = fsm.MAC(hw)
			}
		case unix.IFLA_LINK:
			l.Lower = int(ad.Uint32())
		case unix.IFLA_MASTER:
			l.Master = int(ad.Uint32())
		case unix.IFLA_LINKINFO:
			ad.Nested(func(info *netlink.AttributeDecoder) error {
				for info.Next() {
					switch {
					case info.Type() == unix.IFLA_INFO_KIND: // the kernel sends it before the data
						l.Kind = info.String()
					case info.Type() == unix.IFLA_INFO_DATA && l.Kind == "bridge":
						info.Nested(l.readBridge)
					}
				}
				return nil
			})
		}
	}
	if l.Kind != "vlan" {
		l.Lower = 0
	}
	return l, ad.Err()
}

func (l *Link) readBridge(options *netlink.AttributeDecoder) error {
	for options.Next() {
		if options.Type() == unix.IFLA_BR_VLAN_FILTERING {
			l.FiltersVLANs = options.Uint8() != 0
		}
	}
	return nil
}

// parseBytes returns the sum of received and sent bytes from a message that parseLink has accepted.
func parseBytes(msg netlink.Message) uint64 {
	const rxBytes, txBytes, end = 16, 24, 32 // offsets in struct rtnl_link_stats64
	ad, err := netlink.NewAttributeDecoder(msg.Data[unix.SizeofIfInfomsg:])
	for err == nil && ad.Next() {
		if ad.Type() != unix.IFLA_STATS64 {
			continue
		}
		if stats := ad.Bytes(); len(stats) >= end {
			return binary.NativeEndian.Uint64(stats[rxBytes:]) + binary.NativeEndian.Uint64(stats[txBytes:])
		}
	}
	return 0
}
