// Package replies defines the packets that pass a list which stops only new connections. The kernel's rules and explain both use it.
package replies

// Kind is a kind of packet that may belong to an exchange that its receiver began. A TCP segment must also have ACK or RST.
type Kind struct {
	Protocol    uint8
	First, Last uint16 // destination ports of TCP and UDP, or types of ICMP
	SourcePort  uint16 // of UDP; 0: any
}

// Kinds returns the packets that pass a block with fsm.Block.NewOnly, besides later fragments.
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
	if ipv6 { // errors, echo reply, and neighbour discovery, without which no VM could reach a listed address on its own link
		return append(all, Kind{icmpv6, 1, 4, 0}, Kind{icmpv6, 129, 129, 0}, Kind{icmpv6, 135, 136, 0})
	}
	// Echo reply, destination unreachable, time exceeded and parameter problem.
	return append(all, Kind{icmp, 0, 0, 0}, Kind{icmp, 3, 3, 0}, Kind{icmp, 11, 12, 0})
}

// firstClientPort is the lowest port from which programs usually connect.
const firstClientPort = 1024
