package count

import (
	"encoding/binary"
	"slices"

	"golang.org/x/sys/unix"
)

// Frames are made by hand here, so that they can be wrong in every way. Checksums are left out: nobody on the way looks at them.

const (
	fin, syn, rst, ack, ece, cwr = 1, 2, 4, 16, 64, 128

	moreFragments = 0x2000 // in the field that has the offset in units of 8 bytes
)

func join(parts ...[]byte) []byte { return slices.Concat(parts...) }

func be16(v int) []byte { return binary.BigEndian.AppendUint16(nil, uint16(v)) }

// frame is from guest a to guest b.
func frame(typ int, payload ...[]byte) []byte {
	return join([]byte{2, 0, 0, 0, 0, 0x0b, 2, 0, 0, 0, 0, 0x0a}, be16(typ), join(payload...))
}

func tcp(from, to, flags int) []byte {
	h := join(be16(from), be16(to), make([]byte, 16))
	h[7], h[12], h[13] = 100, 5<<4, byte(flags) // the sequence number is 100
	if flags&ack != 0 {
		h[11] = 101
	}
	return h
}

func udp(payload int) []byte { return udpPorts(4000, 4001, payload) }

func udpPorts(from, to, payload int) []byte {
	return join(be16(from), be16(to), be16(8+payload), be16(0), make([]byte, payload))
}

// ip4 is a packet from 10.0.0.1 to 10.0.0.2.
func ip4(protocol, fragment int, payload ...[]byte) []byte {
	body := join(payload...)
	return join([]byte{0x45, 0}, be16(20+len(body)), be16(1), be16(fragment), []byte{64, byte(protocol), 0, 0, 10, 0, 0, 1, 10, 0, 0, 2}, body)
}

// ip4Options is ip4 with a header of the greatest length.
func ip4Options(protocol int, payload []byte) []byte {
	p := ip4(protocol, 0, make([]byte, 40), payload)
	p[0] = 0x4f
	return p
}

// ip6 is a packet from fd00::1 to fd00::2.
func ip6(next int, payload ...[]byte) []byte {
	body := join(payload...)
	a := make([]byte, 32)
	a[0], a[15], a[16], a[31] = 0xfd, 1, 0xfd, 2
	return join([]byte{0x60, 0, 0, 0}, be16(len(body)), []byte{byte(next), 64}, a, body)
}

// extension is an IPv6 extension header of 8 bytes, and 8 more for each unit in more.
func extension(next, more int) []byte {
	return join([]byte{byte(next), byte(more)}, make([]byte, 6+8*more))
}

func fragment6(next, offset, more int) []byte {
	return join([]byte{byte(next), 0}, be16(offset<<3|more), make([]byte, 4))
}

// authentication is the only IPv6 extension header that counts its length in units of 4 bytes.
func authentication(next int) []byte { return join([]byte{byte(next), 4}, make([]byte, 22)) }

func tag(id, typ int) []byte { return join(be16(id), be16(typ)) }

type frameCase struct {
	name  string
	frame []byte
	want  Direction // without Packets and Bytes
}

func frameCases() []frameCase {
	const (
		v4, v6, vlan, vlans = unix.ETH_P_IP, unix.ETH_P_IPV6, unix.ETH_P_8021Q, unix.ETH_P_8021AD
		t, u                = unix.IPPROTO_TCP, unix.IPPROTO_UDP
	)
	other := Direction{Remotes: 1}
	connect := Direction{TCPNew: 1, Unanswered: 1, Remotes: 1}
	mail := Direction{TCPNew: 1, Unanswered: 1, MailNew: 1, Remotes: 1}
	login := Direction{TCPNew: 1, Unanswered: 1, LoginNew: 1, Remotes: 1}
	datagram := Direction{UDP: 1, Remotes: 1}
	query, reflected := Direction{UDP: 1, Queries: 1, Remotes: 1}, Direction{UDP: 1, Reflected: 1, Remotes: 1}
	ping, answer := Direction{ICMP: 1, Remotes: 1}, Direction{ICMP: 1, Replies: 1, Remotes: 1}
	part := Direction{Fragments: 1, Remotes: 1}
	six := make([][]byte, 0, 8)
	for range 5 {
		six = append(six, extension(unix.IPPROTO_DSTOPTS, 0))
	}
	six = append(six, extension(t, 0), tcp(1024, 25, syn))
	all := []frameCase{
		{"SYN", frame(v4, ip4(t, 0, tcp(1024, 80, syn))), connect},
		{"SYN with ECN", frame(v4, ip4(t, 0, tcp(1024, 80, syn|ece|cwr))), connect},
		{"SYN to 25", frame(v4, ip4(t, 0, tcp(1024, 25, syn))), mail},
		{"SYN to 465", frame(v4, ip4(t, 0, tcp(1024, 465, syn))), mail},
		{"SYN to 587 over IPv6", frame(v6, ip6(t, tcp(1024, 587, syn))), mail},
		{"SYN from 25", frame(v4, ip4(t, 0, tcp(25, 1024, syn))), connect},
		{"SYN to SSH", frame(v4, ip4(t, 0, tcp(1024, 22, syn))), login},
		{"SYN to RDP", frame(v4, ip4(t, 0, tcp(1024, 3389, syn))), login},
		{"SYN/ACK that nobody waits for", frame(v4, ip4(t, 0, tcp(80, 1024, syn|ack))), Direction{Strays: 1, Replies: 1, Remotes: 1}},
		{"ACK to 25", frame(v4, ip4(t, 0, tcp(1024, 25, ack))), other},
		{"FIN", frame(v4, ip4(t, 0, tcp(1024, 80, fin|ack))), other},
		{"RST", frame(v4, ip4(t, 0, tcp(1024, 80, rst))), Direction{Replies: 1, Remotes: 1}},
		{"ACK over IPv6", frame(v6, ip6(t, tcp(1024, 80, ack))), other},
		{"RST over IPv6", frame(v6, ip6(t, tcp(1024, 80, rst|ack))), Direction{Replies: 1, Remotes: 1}},
		{"SYN behind IPv4 options", frame(v4, ip4Options(t, tcp(1024, 25, syn))), mail},
		{"UDP", frame(v4, ip4(u, 0, udp(100))), datagram},
		{"UDP without data", frame(v4, ip4(u, 0, udp(0))), datagram},
		{"UDP over IPv6", frame(v6, ip6(u, udp(100))), datagram},
		{"DNS question", frame(v4, ip4(u, 0, udpPorts(4000, 53, 30))), query},
		{"DNS answer", frame(v4, ip4(u, 0, udpPorts(53, 4000, 500))), reflected},
		{"NTP", frame(v4, ip4(u, 0, udpPorts(123, 123, 48))), Direction{UDP: 1, Reflected: 1, Queries: 1, Remotes: 1}},
		{"memcached over IPv6", frame(v6, ip6(u, udpPorts(11211, 4000, 1000))), reflected},
		{"BACnet in a VLAN", frame(vlan, tag(5, v4), ip4(u, 0, udpPorts(47808, 4000, 50))), reflected},
		{"DNS answer behind IPv4 options", frame(v4, ip4Options(u, udpPorts(53, 4000, 500))), datagram},
		{"first part of a DNS answer", frame(v4, ip4(u, moreFragments, udpPorts(53, 4000, 64))),
			Direction{UDP: 1, Fragments: 1, Reflected: 1, Remotes: 1}},
		{"later part that looks like a DNS answer", frame(v4, ip4(u, moreFragments|9, udpPorts(53, 4000, 64))),
			Direction{UDP: 1, Fragments: 1, Remotes: 1}},
		{"padding that looks like a DNS answer", frame(v4, ip4(u, 0), udpPorts(53, 4000, 50)), datagram},
		{"padding over IPv6 that looks like a DNS answer", frame(v6, ip6(u), udpPorts(53, 4000, 50)), datagram},
		{"ping", frame(v4, ip4(unix.IPPROTO_ICMP, 0, []byte{8}, make([]byte, 7))), ping},
		{"answer to a ping", frame(v4, ip4(unix.IPPROTO_ICMP, 0, make([]byte, 8))), answer},
		{"port unreachable", frame(v4, ip4(unix.IPPROTO_ICMP, 0, []byte{3, 3}, make([]byte, 6))), answer},
		{"ping over IPv6", frame(v6, ip6(unix.IPPROTO_ICMPV6, []byte{128}, make([]byte, 7))), ping},
		{"answer to a ping over IPv6", frame(v6, ip6(unix.IPPROTO_ICMPV6, []byte{129}, make([]byte, 7))), answer},
		{"GRE", frame(v4, ip4(unix.IPPROTO_GRE, 0, make([]byte, 8))), other},
		{"ARP", frame(unix.ETH_P_ARP, make([]byte, 28)), Direction{}},

		{"SYN in a VLAN", frame(vlan, tag(5, v4), ip4(t, 0, tcp(1024, 25, syn))), mail},
		{"IPv6 in a VLAN", frame(vlan, tag(5, v6), ip6(u, udp(9))), datagram},
		{"VLAN in a VLAN", frame(vlans, tag(5, vlan), tag(6, v4), ip4(t, 0, tcp(1024, 80, syn))), connect},
		{"ARP in a VLAN", frame(vlan, tag(5, unix.ETH_P_ARP), make([]byte, 28)), Direction{}},

		{"first part of UDP", frame(v4, ip4(u, moreFragments, udp(64))), Direction{UDP: 1, Fragments: 1, Remotes: 1}},
		{"last part of UDP", frame(v4, ip4(u, 9, make([]byte, 64))), Direction{UDP: 1, Fragments: 1, Remotes: 1}},
		{"first part of a SYN", frame(v4, ip4(t, moreFragments, tcp(1024, 25, syn), make([]byte, 4))),
			Direction{TCPNew: 1, Unanswered: 1, MailNew: 1, Fragments: 1, Remotes: 1}},
		{"later part that looks like a SYN", frame(v4, ip4(t, moreFragments|3, tcp(1024, 25, syn), make([]byte, 4))), part},
		{"first part over IPv6", frame(v6, ip6(unix.IPPROTO_FRAGMENT, fragment6(t, 0, 1), tcp(1024, 80, syn), make([]byte, 4))),
			Direction{TCPNew: 1, Unanswered: 1, Fragments: 1, Remotes: 1}},
		{"later part over IPv6 that looks like a SYN", frame(v6, ip6(unix.IPPROTO_FRAGMENT, fragment6(t, 3, 0), tcp(1024, 80, syn))), part},
		{"later part over IPv6 that looks like an extension",
			frame(v6, ip6(unix.IPPROTO_FRAGMENT, fragment6(unix.IPPROTO_DSTOPTS, 3, 0), extension(t, 0), tcp(1024, 80, syn))), part},
		{"fragment header of a whole packet", frame(v6, ip6(unix.IPPROTO_FRAGMENT, fragment6(t, 0, 0), tcp(1024, 80, syn))), connect},

		{"SYN behind IPv6 extensions", frame(v6, ip6(unix.IPPROTO_HOPOPTS, extension(unix.IPPROTO_ROUTING, 0), extension(unix.IPPROTO_AH, 2),
			authentication(unix.IPPROTO_DSTOPTS), extension(t, 1), tcp(1024, 25, syn))), mail},
		{"six IPv6 extensions", frame(v6, ip6(unix.IPPROTO_DSTOPTS, six...)), mail},
		{"seven IPv6 extensions", frame(v6, ip6(unix.IPPROTO_DSTOPTS, append([][]byte{extension(unix.IPPROTO_DSTOPTS, 0)}, six...)...)), other},
		{"IPv6 extension that is longer than the packet", frame(v6, ip6(unix.IPPROTO_DSTOPTS, join([]byte{t, 200}, make([]byte, 30)))), other},
		{"IPv6 extension that is missing", frame(v6, ip6(unix.IPPROTO_DSTOPTS)), other},
		{"IPv6 without more", frame(v6, ip6(unix.IPPROTO_NONE, tcp(1024, 80, syn))), other},

		{"one byte", frame(v4, []byte{0x45}), Direction{}},
		{"part of an IPv4 header", frame(v4, ip4(t, 0, tcp(1024, 80, syn))[:19]), Direction{}},
		{"part of an IPv6 header", frame(v6, ip6(t, tcp(1024, 80, syn))[:39]), Direction{}},
		{"part of a TCP header", frame(v4, ip4(t, 0, tcp(1024, 80, syn)[:13])), other},
		{"cut within the TCP header", frame(v4, ip4(t, 0, tcp(1024, 80, syn))[:33]), other},
		{"padding that looks like a SYN", frame(v4, ip4(t, 0), tcp(1024, 80, syn)), other},
		{"padding over IPv6 that looks like a SYN", frame(v6, ip6(t), tcp(1024, 80, syn)), other},
		{"IPv4 header that is too short", frame(v4, join([]byte{0x44}, ip4(t, 0, tcp(1024, 80, syn))[1:])), Direction{}},
		{"IPv6 that says to be IPv4", frame(v4, ip6(t, tcp(1024, 80, syn))), Direction{}},
	}
	for i := range all {
		all[i].want.Targets = all[i].want.TCPNew
	}
	return all
}
