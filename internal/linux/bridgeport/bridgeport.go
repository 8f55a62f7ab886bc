// Package bridgeport reads and sets the options and VLANs of the ports of Linux bridges. The netlink library reads only some of these
// options, and lists each VLAN of a trunk by itself.
package bridgeport

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/linux/netdump"
)

// Settings are the options by which an admin restricts a port. The zero value is what the kernel gives a new port.
type Settings struct {
	Isolated  bool `json:"isolated,omitempty"`
	BPDUGuard bool `json:"bpdu_guard,omitempty"`
	RootBlock bool `json:"root_block,omitempty"`

	NoUnicastFlood   bool `json:"no_unicast_flood,omitempty"`
	NoMulticastFlood bool `json:"no_multicast_flood,omitempty"`
	NoBroadcastFlood bool `json:"no_broadcast_flood,omitempty"`
	// FixedMACs is true if the port is locked or does not learn. Set does not set it.
	FixedMACs bool `json:"fixed_macs,omitempty"`
}

// Port is a port of a bridge. Its VLANs count only if the bridge filters VLANs.
type Port struct {
	Settings
	Forwards bool   // false while it is down, or spanning tree blocks it
	PVID     uint16 // the VLAN of frames that arrive without a tag; 0 if the port drops them
	VLANs    []VLANs
}

// VLANs is a range of VLANs of a port.
type VLANs struct {
	First, Last uint16
	Untagged    bool // frames leave the port without their tag
}

// DefaultVLAN is the VLAN that the kernel gives a new port.
const DefaultVLAN = 1

// Member reports whether the port is in a VLAN, and whether frames of this VLAN leave it with a tag.
func (p Port) Member(vlan uint16) (member, tagged bool) {
	i := slices.IndexFunc(p.VLANs, func(r VLANs) bool { return r.First <= vlan && vlan <= r.Last })
	return i >= 0, i >= 0 && !p.VLANs[i].Untagged
}

// Only reports whether the port is an access port of this VLAN and in no other.
func (p Port) Only(vlan uint16) bool {
	return p.PVID == vlan && slices.Equal(p.VLANs, []VLANs{{First: vlan, Last: vlan, Untagged: true}})
}

// Constants of linux/if_bridge.h and linux/rtnetlink.h.
const (
	compressedVLANs = 1 << 2 // RTEXT_FILTER_BRVLAN_COMPRESSED
	attributeVLAN   = 2      // IFLA_BRIDGE_VLAN_INFO
	stateForwarding = 3      // BR_STATE_FORWARDING

	flagPVID, flagUntagged, flagRangeEnd = 1 << 1, 1 << 2, 1 << 4 // BRIDGE_VLAN_INFO_*

	lastVLAN = 4094
)

// List returns the ports of all bridges, by the index of their interface.
func List() (map[int]Port, error) {
	ports, _, err := ListWithBridges()
	return ports, err
}

// ListWithBridges is like List, but also returns the VLANs in which the bridges themselves are members.
func ListWithBridges() (ports, bridges map[int]Port, err error) {
	request, err := message(unix.RTM_GETLINK, netlink.Dump, 0, func(ae *netlink.AttributeEncoder) {
		ae.Uint32(unix.IFLA_EXT_MASK, compressedVLANs)
	})
	if err != nil {
		return nil, nil, err
	}
	answer, err := execute(request)
	if err != nil {
		return nil, nil, fmt.Errorf("list the ports of bridges: %w", err)
	}
	ports, bridges = make(map[int]Port, len(answer)), map[int]Port{}
	for _, m := range answer {
		if len(m.Data) < unix.SizeofIfInfomsg {
			continue
		}
		port, isPort, err := parse(m.Data[unix.SizeofIfInfomsg:])
		if err != nil {
			return nil, nil, fmt.Errorf("list the ports of bridges: %w", err)
		}
		if index := int(int32(binary.NativeEndian.Uint32(m.Data[4:]))); isPort {
			ports[index] = port
		} else { // the drivers of some NICs report themselves, too
			bridges[index] = port
		}
	}
	return ports, bridges, nil
}

func parse(attributes []byte) (p Port, isPort bool, err error) {
	ad, err := netlink.NewAttributeDecoder(attributes)
	if err != nil {
		return p, false, err
	}
	for ad.Next() {
		switch ad.Type() {
		case unix.IFLA_PROTINFO:
			ad.Nested(func(options *netlink.AttributeDecoder) error {
				isPort = p.readOptions(options)
				return nil
			})
		case unix.IFLA_AF_SPEC:
			ad.Nested(func(vlans *netlink.AttributeDecoder) error {
				p.readVLANs(vlans)
				return nil
			})
		}
	}
	return p, isPort, ad.Err()
}

func (p *Port) readOptions(ad *netlink.AttributeDecoder) (hasState bool) {
	for ad.Next() {
		switch ad.Type() {
		case unix.IFLA_BRPORT_STATE:
			p.Forwards, hasState = ad.Uint8() == stateForwarding, true
		case unix.IFLA_BRPORT_ISOLATED:
			p.Isolated = ad.Uint8() != 0
		case unix.IFLA_BRPORT_GUARD:
			p.BPDUGuard = ad.Uint8() != 0
		case unix.IFLA_BRPORT_PROTECT:
			p.RootBlock = ad.Uint8() != 0
		case unix.IFLA_BRPORT_UNICAST_FLOOD:
			p.NoUnicastFlood = ad.Uint8() == 0
		case unix.IFLA_BRPORT_MCAST_FLOOD:
			p.NoMulticastFlood = ad.Uint8() == 0
		case unix.IFLA_BRPORT_BCAST_FLOOD:
			p.NoBroadcastFlood = ad.Uint8() == 0
		case unix.IFLA_BRPORT_LEARNING:
			p.FixedMACs = p.FixedMACs || ad.Uint8() == 0
		case unix.IFLA_BRPORT_LOCKED:
			p.FixedMACs = p.FixedMACs || ad.Uint8() != 0
		}
	}
	return hasState
}

func (p *Port) readVLANs(ad *netlink.AttributeDecoder) {
	for ad.Next() {
		info := ad.Bytes()
		if ad.Type() != attributeVLAN || len(info) != 4 {
			continue
		}
		flags, vlan := binary.NativeEndian.Uint16(info), binary.NativeEndian.Uint16(info[2:])
		if flags&flagPVID != 0 {
			p.PVID = vlan
		}
		if n := len(p.VLANs); flags&flagRangeEnd != 0 && n > 0 {
			p.VLANs[n-1].Last = vlan
		} else {
			p.VLANs = append(p.VLANs, VLANs{First: vlan, Last: vlan, Untagged: flags&flagUntagged != 0})
		}
	}
}

// Set gives a port these settings.
func Set(index int, s Settings) error {
	options := []struct {
		attribute uint16
		on        bool
	}{
		{unix.IFLA_BRPORT_ISOLATED, s.Isolated}, {unix.IFLA_BRPORT_GUARD, s.BPDUGuard}, {unix.IFLA_BRPORT_PROTECT, s.RootBlock},
		{unix.IFLA_BRPORT_UNICAST_FLOOD, !s.NoUnicastFlood}, {unix.IFLA_BRPORT_MCAST_FLOOD, !s.NoMulticastFlood},
		{unix.IFLA_BRPORT_BCAST_FLOOD, !s.NoBroadcastFlood},
	}
	return change(unix.RTM_SETLINK, index, unix.IFLA_PROTINFO, func(ae *netlink.AttributeEncoder) {
		for _, o := range options {
			var value uint8
			if o.on {
				value = 1
			}
			ae.Uint8(o.attribute, value)
		}
	})
}

// SetAccess makes a port an access port of one VLAN, and removes it from all others.
func SetAccess(index int, vlan uint16) error {
	const flagRangeBegin = 1 << 3
	info := func(flags, vlan uint16) []byte {
		return binary.NativeEndian.AppendUint16(binary.NativeEndian.AppendUint16(nil, flags), vlan)
	}
	if err := change(unix.RTM_DELLINK, index, unix.IFLA_AF_SPEC, func(ae *netlink.AttributeEncoder) {
		ae.Bytes(attributeVLAN, info(flagRangeBegin, DefaultVLAN))
		ae.Bytes(attributeVLAN, info(flagRangeEnd, lastVLAN))
	}); err != nil {
		return err
	}
	return change(unix.RTM_SETLINK, index, unix.IFLA_AF_SPEC, func(ae *netlink.AttributeEncoder) {
		ae.Bytes(attributeVLAN, info(flagPVID|flagUntagged, vlan))
	})
}

// change sends a request about one port, with one nested attribute.
func change(kind netlink.HeaderType, index int, attribute uint16, content func(*netlink.AttributeEncoder)) error {
	request, err := message(kind, netlink.Acknowledge, index, func(ae *netlink.AttributeEncoder) {
		ae.Nested(attribute, func(nested *netlink.AttributeEncoder) error {
			content(nested)
			return nil
		})
	})
	if err == nil {
		_, err = execute(request)
	}
	return err
}

func message(kind netlink.HeaderType, flags netlink.HeaderFlags, index int, add func(*netlink.AttributeEncoder)) (netlink.Message, error) {
	head := make([]byte, unix.SizeofIfInfomsg)
	head[0] = unix.AF_BRIDGE
	binary.NativeEndian.PutUint32(head[4:], uint32(index))
	ae := netlink.NewAttributeEncoder()
	add(ae)
	attributes, err := ae.Encode()
	return netlink.Message{Header: netlink.Header{Type: kind, Flags: netlink.Request | flags}, Data: append(head, attributes...)}, err
}

func execute(request netlink.Message) (answer []netlink.Message, err error) {
	conn, err := netlink.Dial(unix.NETLINK_ROUTE, nil)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, conn.Close()) }()
	return netdump.Execute(conn, request)
}
