package capture

import (
	"encoding/binary"
	"net/netip"

	"golang.org/x/sys/unix"
)

// Headers has the fields of a packet's headers that are needed here. Ports are 0 if the packet has none.
type Headers struct {
	Source, Destination         netip.Addr // not valid if the packet is not IP
	Protocol                    string     // "TCP", "UDP", "ICMP" or "other"
	SourcePort, DestinationPort uint16
	SYN, ACK                    bool
	Fragment                    bool // an IP fragment, also the first one of a packet

	end, acknowledged uint32 // of TCP: the sequence number after the packet's data, and the acknowledgment number
	payload           int    // of TCP, in bytes
	reset             bool   // the TCP flag RST is set
	// keep is how many bytes at the beginning of the packet may be stored. The bytes after that may be private: over TCP, mail and old
	// protocols send what people write as plain text.
	keep int
	ip   int // where the IP header begins
}

const (
	v4Header, v6Header = 20, 40 // in bytes, without options and extension headers
	fragmentOffset     = 0x1fff // its bits in the IPv4 header
)

// readHeaders parses a packet as far as possible: it may be truncated, and wrong in any way. Package layers of gopacket could do it, too,
// but its tables take 5 MB of memory in each process.
func readHeaders(b []byte) Headers {
	h := Headers{Protocol: "other", keep: SnapLength}
	if len(b) < etherHeader {
		return h
	}
	total := len(b)
	etherType, b := binary.BigEndian.Uint16(b[etherHeader-2:]), b[etherHeader:]
	for ; (etherType == unix.ETH_P_8021Q || etherType == unix.ETH_P_8021AD) && len(b) >= 4; b = b[4:] {
		etherType = binary.BigEndian.Uint16(b[2:])
	}
	if etherType != unix.ETH_P_ARP { // PPPoE and MPLS carry IP packets that are not parsed here
		h.keep = total - len(b)
	}
	const moreFragments = 0x2000
	h.ip = total - len(b)
	switch {
	case etherType == unix.ETH_P_IP && len(b) >= v4Header:
		h.Source, h.Destination = netip.AddrFrom4([4]byte(b[12:])), netip.AddrFrom4([4]byte(b[16:]))
		h.Fragment = binary.BigEndian.Uint16(b[6:])&(moreFragments|fragmentOffset) != 0
		size := int(b[0]&15) * 4
		rest := b[min(max(size, v4Header), len(b)):]
		h.keep = total - len(rest)
		h.readProtocol(b[9], rest, int(binary.BigEndian.Uint16(b[2:]))-size)
	case etherType == unix.ETH_P_IPV6 && len(b) >= v6Header:
		h.Source, h.Destination = netip.AddrFrom16([16]byte(b[8:])), netip.AddrFrom16([16]byte(b[24:]))
		h.Fragment = b[6] == unix.IPPROTO_FRAGMENT
		h.keep = total - len(b) + v6Header
		h.readProtocol(b[6], b[v6Header:], int(binary.BigEndian.Uint16(b[4:])))
	}
	return h
}

// readProtocol parses the header that follows the IP header. length is how many bytes followed the IP header before the packet was
// truncated.
func (h *Headers) readProtocol(protocol byte, b []byte, length int) {
	const tcpHeader, udpHeader, syn, rst, ack = 20, 8, 0x02, 0x04, 0x10
	const icmpHeader, quoted = 8, 28 // an error quotes the beginning of the packet that it is about
	switch protocol {
	case unix.IPPROTO_TCP:
		h.Protocol = "TCP"
		if len(b) < tcpHeader || h.Fragment {
			return
		}
		h.keep += max(int(b[12]>>4)*4, tcpHeader)
		h.SYN, h.ACK, h.reset = b[13]&syn != 0, b[13]&ack != 0, b[13]&rst != 0
		h.acknowledged = binary.BigEndian.Uint32(b[8:])
		h.payload = max(0, length-int(b[12]>>4)*4)
		h.end = binary.BigEndian.Uint32(b[4:]) + uint32(h.payload)
		if h.SYN { // a SYN takes one sequence number, as a byte does
			h.end++
		}
	case unix.IPPROTO_UDP:
		h.Protocol, h.keep = "UDP", SnapLength
		if len(b) < udpHeader || h.Fragment {
			return
		}
	case unix.IPPROTO_ICMP, unix.IPPROTO_ICMPV6:
		h.Protocol = "ICMP"
		h.keep += icmpHeader + quoted
		return
	default:
		return
	}
	h.SourcePort, h.DestinationPort = binary.BigEndian.Uint16(b), binary.BigEndian.Uint16(b[2:])
}
