package matrix_test

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"
)

// message is what an IP packet carries, for blocks that stop only new connections.
type message struct {
	name     string
	protocol byte
	header   []byte
	reply    bool
}

func segment(port uint16, flags byte, reply bool) message {
	header := tcp(netip.IPv4Unspecified(), netip.IPv4Unspecified(), nil)
	binary.BigEndian.PutUint16(header[2:], port)
	header[13] = flags
	return message{fmt.Sprintf("TCP to %d with flags %#x", port, flags), protoTCP, append(header, 1, 1, 1, 1), reply}
}

func datagram(from, to uint16, reply bool) message {
	header := udp(netip.IPv4Unspecified(), netip.IPv4Unspecified(), from, to, make([]byte, 16))
	return message{fmt.Sprintf("UDP from %d to %d", from, to), protoUDP, header, reply}
}

const fin, syn, rst, ack = 1, 2, 4, 16

// messages returns packets on both sides of each condition of the rule.
func messages(v6 bool) []message {
	list := []message{
		segment(22, syn, false), segment(8080, syn, false), segment(8080, syn|fin, false), segment(1023, ack, false),
		segment(1024, ack, true), segment(65535, syn|ack, true), segment(40000, rst, true),
		datagram(53, 1023, false), datagram(53, 1024, true), datagram(123, 123, true), datagram(4000, 123, false), datagram(123, 53, false),
		datagram(500, 500, true), datagram(4000, 500, false),
		{"unknown protocol", protoTest, segment(40000, ack, true).header, false},
	}
	for _, p := range tunnels() {
		list = append(list, message{fmt.Sprint("protocol ", p), byte(p), make([]byte, 8), true})
	}
	protocol, types := byte(protoICMP), []byte{0, 3, 11, 12, 4, 5, 8, 13} // four replies, and four others
	if v6 {
		protocol, types = protoICMPv6, []byte{1, 4, 129, 136, 5, 128, 134, 137}
	}
	for i, t := range types {
		list = append(list, message{fmt.Sprint("ICMP type ", t), protocol, []byte{t, 0, 0, 0, 0, 0, 0, 0}, i < 4})
	}
	return list
}

func tunnels() []int {
	return []int{unix.IPPROTO_GRE, unix.IPPROTO_ESP, unix.IPPROTO_IPIP, unix.IPPROTO_IPV6}
}

// wrapping says how a message is sent.
type wrapping struct {
	v6, options bool
	offset      uint16 // of a fragment, in bytes
	more        bool   // further fragments follow
	tags        []tag
}

func (w wrapping) packet(l letter, protocol byte, payload []byte) packet {
	var p packet
	if w.v6 {
		var headers []extension
		if w.options {
			headers = []extension{hopByHop(), destination(), routing()}
		}
		if w.more || w.offset > 0 {
			headers = append(headers, fragment6(w.offset, w.more, l.id()))
		}
		if protocol == protoICMPv6 { // raw sockets verify the checksum
			payload = icmp6(l.from.v6, l.to.v6, payload[0], [4]byte{}, payload[8:])
		}
		p = ip6(headers, protocol, l.from.v6, l.to.v6, payload)
	} else {
		h := header4{protocol: protocol, fragment: w.offset / 8, id: uint16(l.id())}
		if w.options {
			h.options = []byte{1, 1, 1, 0}
		}
		if w.more {
			h.fragment |= 0x2000
		}
		p = ip4(h, l.from.v4, l.to.v4, payload)
	}
	p.tags = w.tags
	return p
}

func (w wrapping) kind(m message) kind {
	k := kind{
		name: fmt.Sprintf("%s, %+v", m.name, w), reply: m.reply, source: true, dest: true, pieces: w.more || w.offset > 0,
		twice: len(w.tags) > 1, socket: len(w.tags) > 0,
		build: func(l letter) []packet { return one(w.packet(l, m.protocol, slices.Concat(m.header, l.token))) },
	}
	if len(w.tags) > 0 {
		k.scope = frames
	}
	return k
}

// kindsOfConnections returns the rows for blocks that stop only new connections.
func kindsOfConnections() (list []kind) {
	for _, v6 := range []bool{false, true} {
		for _, tags := range [][]tag{nil, {{tag8021Q, 5}}} {
			for _, m := range messages(v6) {
				list = append(list, wrapping{v6: v6, tags: tags}.kind(m))
			}
			for _, m := range []message{segment(8080, syn, false), segment(8080, ack, true), datagram(53, 53, false), datagram(53, 2000, true)} {
				list = append(list, wrapping{v6: v6, tags: tags, more: true}.kind(m))
				if tags == nil {
					list = append(list, wrapping{v6: v6, options: true}.kind(m), wrapping{v6: v6, tags: []tag{{tag8021AD, 5}, {tag8021Q, 6}}}.kind(m))
				}
			}
			// The token stands for ports above 1024, and the flags are in the next fragment.
			list = append(list, wrapping{v6: v6, tags: tags, more: true}.kind(message{name: "TCP in tiny fragments", protocol: protoTCP}),
				wrapping{v6: v6, tags: tags, offset: 64}.kind(datagram(53, 53, true)))
		}
	}
	return list
}
