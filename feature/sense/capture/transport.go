package capture

import (
	"encoding/binary"

	"golang.org/x/sys/unix"
)

// Transport is the header above IP, as nftables finds it: behind the extension headers of IPv6, and also in a first fragment.
type Transport struct {
	Protocol                    uint8
	SourcePort, DestinationPort uint16 // of TCP, UDP and SCTP
	SYN, ACK, RST               bool
	ICMPType                    uint8
	// Missing is set if only Protocol is known, as in a fragment that is not the first one of its packet.
	Missing bool
}

// readTransport parses the transport header of an IP packet. It also returns the number of bytes up to the end of that header.
func readTransport(frame []byte, h *Headers) (t Transport, end int) {
	const tcpHeader, otherHeader, syn, rst, ack = 20, 8, 0x02, 0x04, 0x10
	t.Protocol, end, t.Missing = skipIPHeaders(frame, h)
	b := frame[end:]
	size := otherHeader
	if t.Protocol == unix.IPPROTO_TCP {
		size = tcpHeader
	}
	if t.Missing || len(b) < size {
		t.Missing = true
		return t, end
	}
	switch t.Protocol {
	case unix.IPPROTO_TCP:
		t.SYN, t.ACK, t.RST = b[13]&syn != 0, b[13]&ack != 0, b[13]&rst != 0
		size = min(max(int(b[12]>>4)*4, tcpHeader), len(b))
	case unix.IPPROTO_UDP, unix.IPPROTO_SCTP:
	case unix.IPPROTO_ICMP, unix.IPPROTO_ICMPV6:
		t.ICMPType = b[0]
		return t, end + size
	default:
		return t, end
	}
	t.SourcePort, t.DestinationPort = binary.BigEndian.Uint16(b), binary.BigEndian.Uint16(b[2:])
	return t, end + size
}

// skipIPHeaders returns the protocol above IP and its position in the frame, and whether the packet is a fragment after the first.
func skipIPHeaders(frame []byte, h *Headers) (protocol uint8, at int, laterFragment bool) {
	const extension = 8 // the least size of an extension header, and the unit of its length
	ip := frame[h.ip:]
	if h.Source.Is4() {
		return ip[9], min(h.ip+max(int(ip[0]&15)*4, v4Header), len(frame)), binary.BigEndian.Uint16(ip[6:])&fragmentOffset != 0
	}
	protocol, at = ip[6], h.ip+v6Header
	for at+extension <= len(frame) && !laterFragment {
		b := frame[at:]
		switch protocol {
		case unix.IPPROTO_HOPOPTS, unix.IPPROTO_ROUTING, unix.IPPROTO_DSTOPTS:
			at += (int(b[1]) + 1) * extension
		case unix.IPPROTO_FRAGMENT:
			at += extension
			laterFragment = binary.BigEndian.Uint16(b[2:])>>3 != 0
		default:
			return protocol, at, false
		}
		protocol = b[0]
	}
	return protocol, min(at, len(frame)), laterFragment
}

// isNeighbourDiscovery reports whether a packet does for IPv6 what ARP does for IPv4.
func (t *Transport) isNeighbourDiscovery() bool {
	const routerSolicitation, redirect = 133, 137
	return t.Protocol == unix.IPPROTO_ICMPV6 && routerSolicitation <= t.ICMPType && t.ICMPType <= redirect
}
