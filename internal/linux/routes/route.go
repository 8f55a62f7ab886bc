// Package routes reads the kernel's routing tables without keeping a copy, because a node with a full BGP table has over a million routes.
// It decodes the messages itself: the netlink libraries allocate for each route, and can't end a dump early.
//
// All functions act on the network namespace of the calling thread.
package routes

import (
	"encoding/binary"
	"net/netip"

	"golang.org/x/sys/unix"
)

// Route is an IPv4 or IPv6 route.
type Route struct {
	To       netip.Prefix
	Table    uint32
	Metric   uint32
	Type     uint8 // unix.RTN_UNICAST and so on
	Protocol uint8 // unix.RTPROT_BGP and so on
	Hops     []Hop // a multipath route has several
}

// Hop is where a route sends packets.
type Hop struct {
	Link    int        // the index of the interface
	Gateway netip.Addr // invalid if the destination is on the link
}

// decode overwrites r with the body of a route message, and reuses r.Hops. It returns false for other address families and cached routes.
func (r *Route) decode(body []byte) bool {
	if len(body) < unix.SizeofRtMsg || uint32Of(body[8:])&unix.RTM_F_CLONED != 0 {
		return false
	}
	var to netip.Addr
	switch body[0] {
	case unix.AF_INET:
		to = netip.IPv4Unspecified()
	case unix.AF_INET6:
		to = netip.IPv6Unspecified()
	default:
		return false
	}
	*r = Route{Table: uint32(body[4]), Protocol: body[5], Type: body[7], Hops: r.Hops[:0]}
	var hop Hop
	eachRecord(body[unix.SizeofRtMsg:], unix.SizeofRtAttr, func(header, value []byte) {
		switch attributeType(header) {
		case unix.RTA_DST:
			to, _ = netip.AddrFromSlice(value)
		case unix.RTA_TABLE:
			r.Table = uint32Of(value)
		case unix.RTA_PRIORITY:
			r.Metric = uint32Of(value)
		case unix.RTA_MULTIPATH:
			eachRecord(value, unix.SizeofRtNexthop, r.decodePath)
		default:
			hop.decodeAttribute(header, value)
		}
	})
	if hop.Link != 0 {
		r.Hops = append(r.Hops, hop)
	}
	r.To = netip.PrefixFrom(to, int(body[1]))
	return true
}

// decodePath adds one hop of a multipath route.
func (r *Route) decodePath(header, attributes []byte) {
	hop := Hop{Link: int(uint32Of(header[4:]))}
	eachRecord(attributes, unix.SizeofRtAttr, hop.decodeAttribute)
	r.Hops = append(r.Hops, hop)
}

func (h *Hop) decodeAttribute(header, value []byte) {
	switch attributeType(header) {
	case unix.RTA_OIF:
		h.Link = int(uint32Of(value))
		return
	case unix.RTA_VIA: // an IPv4 route through an IPv6 gateway; the address follows its family
		value = value[min(2, len(value)):]
	case unix.RTA_GATEWAY:
	default:
		return
	}
	if a, ok := netip.AddrFromSlice(value); ok && !a.IsUnspecified() {
		h.Gateway = a.Unmap()
	}
}

// eachRecord splits a list of attributes or next hops. Both have a header that begins with the record's length.
func eachRecord(list []byte, headerSize int, visit func(header, value []byte)) {
	for len(list) >= headerSize {
		size := int(binary.NativeEndian.Uint16(list))
		if size < headerSize || size > len(list) {
			return
		}
		visit(list[:headerSize], list[headerSize:size])
		list = list[min(aligned(size), len(list)):]
	}
}

func attributeType(header []byte) uint16 {
	return binary.NativeEndian.Uint16(header[2:]) &^ unix.NLA_F_NESTED
}

func aligned(size int) int { return (size + unix.NLMSG_ALIGNTO - 1) &^ (unix.NLMSG_ALIGNTO - 1) }

func uint32Of(b []byte) uint32 {
	if len(b) < 4 {
		return 0
	}
	return binary.NativeEndian.Uint32(b)
}
