// Package replies defines the packets that pass a new-only block on a list. The kernel's rules and explain both use it.
package replies

// Kind describes packets that may be replies. A TCP segment matches only if it also has the ACK or RST flag.
type Kind struct {
	Protocol    uint8
	First, Last uint16 // destination ports of TCP and UDP, or types of ICMP
	SourcePort  uint16 // of UDP; 0: any
}

// Kinds returns the kinds of packet that a new-only block lets pass. Non-first fragments pass as well, because they carry no ports.
func Kinds(ipv6 bool) []Kind {
	const icmp, ipInIP, tcp, udp, ipv6InIP, gre, esp, icmpv6 = 1, 4, 6, 17, 41, 47, 50, 58
	const ntp, ike = 123, 500
	all := []Kind{
		{Protocol: tcp, First: firstClientPort, Last: 65535},
		{Protocol: udp, First: firstClientPort, Last: 65535},
		{Protocol: udp, First: ntp, Last: ntp, SourcePort: ntp},
		{Protocol: udp, First: ike, Last: ike, SourcePort: ike},
		{Protocol: gre}, {Protocol: esp}, {Protocol: ipInIP}, {Protocol: ipv6InIP},
	}
	if ipv6 {
		// ICMPv6 types: errors (1 to 4), echo reply (129) and neighbour discovery (135, 136). Without neighbour discovery, no VM
		// could reach a listed address on its own link.
		return append(all, Kind{icmpv6, 1, 4, 0}, Kind{icmpv6, 129, 129, 0}, Kind{icmpv6, 135, 136, 0})
	}
	// ICMP types: echo reply (0), destination unreachable (3), time exceeded (11) and parameter problem (12).
	return append(all, Kind{icmp, 0, 0, 0}, Kind{icmp, 3, 3, 0}, Kind{icmp, 11, 12, 0})
}

// firstClientPort is the lowest port from which programs usually connect.
const firstClientPort = 1024
