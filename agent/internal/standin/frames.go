package standin

import (
	"encoding/binary"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
)

// question is an ARP request or a neighbour solicitation: it asks for the MAC address of target.
type question struct {
	target, sender netip.Addr
	senderMAC      fsm.MAC
}

// protocol is ARP or neighbour discovery.
type protocol struct {
	name      string
	etherType uint16
	filter    []unix.SockFilter // socket filter that discards other frames of this EtherType; may be nil
	// proxySetting is the path of the proxy ARP or proxy NDP sysctl, by which the kernel answers for routed VMs, with %s for the interface.
	proxySetting string
	// parse reads a frame. ok is false if the frame is not a question, or only tests whether an address is free: a VM that starts must find
	// its own address free.
	parse  func(frame []byte) (q question, ok bool)
	answer func(q question, mac fsm.MAC) []byte
}

const ethernetHeader = 14

// arp returns the protocol of RFC 826.
func arp() protocol {
	const request, reply, length = 1, 2, 28
	header := func(operation byte) []byte { return []byte{0, 1, 8, 0, 6, 4, 0, operation} } // for Ethernet and IPv4
	return protocol{
		name: "ARP", etherType: unix.ETH_P_ARP, proxySetting: "/proc/sys/net/ipv4/conf/%s/proxy_arp",
		parse: func(frame []byte) (q question, ok bool) {
			if len(frame) < ethernetHeader+length || !slices.Equal(frame[ethernetHeader:ethernetHeader+8], header(request)) {
				return q, false
			}
			p := frame[ethernetHeader+8:]
			q = question{senderMAC: fsm.MAC(p[:6]), sender: netip.AddrFrom4([4]byte(p[6:10])), target: netip.AddrFrom4([4]byte(p[16:20]))}
			return q, !q.sender.IsUnspecified() && q.sender != q.target
		},
		answer: func(q question, mac fsm.MAC) []byte {
			return slices.Concat(q.senderMAC[:], mac[:], []byte{8, 6}, header(reply), mac[:], q.target.AsSlice(), q.senderMAC[:], q.sender.AsSlice())
		},
	}
}

// Fields of neighbour discovery, RFC 4861.
const (
	ipv6Header                  = 40
	solicitation, advertisement = 135, 136
	onLink                      = 255 // the hop limit of a packet that no router has forwarded
)

func neighbourDiscovery() protocol {
	const nextHeader, hopLimit, icmp = ethernetHeader + 6, ethernetHeader + 7, ethernetHeader + ipv6Header
	return protocol{
		name: "neighbour discovery", etherType: unix.ETH_P_IPV6, proxySetting: "/proc/sys/net/ipv6/conf/%s/proxy_ndp",
		filter: []unix.SockFilter{
			{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: nextHeader},
			{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.IPPROTO_ICMPV6, Jf: 3},
			{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: icmp},
			{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: solicitation, Jf: 1},
			{Code: unix.BPF_RET | unix.BPF_K, K: maxFrame},
			{Code: unix.BPF_RET | unix.BPF_K},
		},
		parse: func(frame []byte) (q question, ok bool) {
			if len(frame) < icmp+24 || frame[nextHeader] != unix.IPPROTO_ICMPV6 || frame[hopLimit] != onLink || frame[icmp] != solicitation {
				return q, false
			}
			q = question{
				senderMAC: fsm.MAC(frame[6:12]), sender: netip.AddrFrom16([16]byte(frame[ethernetHeader+8:])),
				target: netip.AddrFrom16([16]byte(frame[icmp+8:])),
			}
			return q, !q.sender.IsUnspecified()
		},
		answer: advertise,
	}
}

func advertise(q question, mac fsm.MAC) []byte {
	const solicited, targetMACOption = 0x40, 2 // without the flag "override", an answer of the VM itself wins
	message := slices.Concat([]byte{advertisement, 0, 0, 0, solicited, 0, 0, 0}, q.target.AsSlice(), []byte{targetMACOption, 1}, mac[:])
	addresses := slices.Concat(q.target.AsSlice(), q.sender.AsSlice())
	size := byte(len(message))
	binary.BigEndian.PutUint16(message[2:], checksum(slices.Concat(addresses, []byte{0, size, 0, unix.IPPROTO_ICMPV6}, message)))
	header := []byte{0x60, 0, 0, 0, 0, size, unix.IPPROTO_ICMPV6, onLink}
	return slices.Concat(q.senderMAC[:], mac[:], []byte{0x86, 0xdd}, header, addresses, message)
}

// checksum returns the checksum of RFC 1071 for an even number of bytes.
func checksum(b []byte) uint16 {
	var sum uint32
	for pair := range slices.Chunk(b, 2) {
		sum += uint32(binary.BigEndian.Uint16(pair))
	}
	for sum > 0xffff {
		sum = sum&0xffff + sum>>16
	}
	return ^uint16(sum)
}
