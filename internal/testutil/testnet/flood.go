package testnet

import (
	"encoding/binary"
	"math/rand/v2"
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"
)

// FloodAs is FloodSYN with the IPv4 packets of a kind of incident. A reflection comes from port 53 of the endpoint's own address.
func (e *Endpoint) FloodAs(t *testing.T, kind string, to netip.Addr) (stop func()) {
	t.Helper()
	const moreFragments, ackFlag = 0x20, 0x10
	packet, known := map[string]func() []byte{
		"syn_flood":  func() []byte { return forgedSYN(to, 443) },
		"udp_flood":  func() []byte { return forgedUDP(to, 32) },
		"volume_in":  func() []byte { return forgedUDP(to, 1300) },
		"icmp_flood": func() []byte { return forgedIP(to, unix.IPPROTO_ICMP, []byte{8, 0, 0xf7, 0xff, 0, 0, 0, 0}) },
		"flood_in": func() []byte {
			p := forgedSYN(to, 443)
			p[20+13] = ackFlag
			return p
		},
		"fragments": func() []byte {
			p := forgedUDP(to, 32)
			p[6], p[7] = moreFragments, byte(rand.IntN(4)*5)
			return p
		},
		"reflection": func() []byte {
			p := forgedUDP(to, 512)
			copy(p[12:], e.V4.AsSlice())
			binary.BigEndian.PutUint16(p[20:], 53)
			return p
		},
	}[kind]
	if !known {
		t.Fatalf("there is no flood of the kind %s", kind)
	}
	return e.flood(t, to, packet)
}

// FloodEach shares the packets of one UDP flood among several IPv4 addresses, as carpet bombing does.
func (e *Endpoint) FloodEach(t *testing.T, to []netip.Addr) (stop func()) {
	t.Helper()
	sent := 0
	return e.flood(t, to[0], func() []byte {
		sent++
		return forgedUDP(to[sent%len(to)], 32)
	})
}

// forgedUDP returns a datagram between random ports, below those that the kernel gives to clients.
func forgedUDP(to netip.Addr, size int) []byte {
	udp := make([]byte, 8+size)
	binary.BigEndian.PutUint16(udp, uint16(1024+rand.IntN(30000)))
	binary.BigEndian.PutUint16(udp[2:], uint16(1024+rand.IntN(30000)))
	binary.BigEndian.PutUint16(udp[4:], uint16(len(udp)))
	return forgedIP(to, unix.IPPROTO_UDP, udp)
}

// forgedIP returns a packet from a random address of 11.0.0.0/8. The kernel fills in its length and checksum.
func forgedIP(to netip.Addr, protocol byte, payload []byte) []byte {
	ip := binary.BigEndian.AppendUint32([]byte{0x45, 0, 0, 0, 0, 0, 0, 0, 64, protocol, 0, 0}, 11<<24|rand.Uint32()>>8)
	return append(append(ip, to.AsSlice()...), payload...)
}

// CountForged counts the IPv4 packets of FloodAs that reach a guest, before their fragments are reassembled.
func (e *Endpoint) CountForged(t *testing.T) (count func() int) {
	t.Helper()
	return e.count(t, "prerouting priority -450", "ip saddr 11.0.0.0/8", "udp sport 53 udp length 520")
}
