package replay

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"testing"

	"github.com/gopacket/gopacket"
	"github.com/gopacket/gopacket/layers"
)

const bridgeMAC = "52:54:00:00:07:01" // also that of the routed ports

// Frame is an Ethernet frame that enters the node through a port.
type Frame struct {
	Port  string
	Bytes []byte
}

func (f Frame) String() string { return fmt.Sprintf("frame %x from %s", f.Bytes, f.Port) }

// Pick returns one of the values.
func Pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

// MAC returns one of the few MAC addresses of guests.
func MAC(r *rand.Rand) string { return fmt.Sprintf("52:54:00:00:00:%02d", 2+r.IntN(3)) }

// Address returns one of the few addresses that frames have: of guests, public, link-local or multicast.
func Address(r *rand.Rand, ipv4 bool) netip.Addr {
	if ipv4 {
		return netip.MustParseAddr(Pick(r, "10.7.0.2", "10.7.0.5", "10.8.0.2", "192.0.2.1", "192.0.2.200", "203.0.113.9", "169.254.169.254",
			"239.1.1.1"))
	}
	return netip.MustParseAddr(Pick(r, "fd07::2", "fd07::5", "fd08::2", "2001:db8::1", "2001:db8:0:1::1", "3fff::9", "fe80::9", "ff0e::9"))
}

// Prefix returns a network around such an address.
func Prefix(r *rand.Rand) netip.Prefix {
	if r.IntN(2) == 0 {
		return netip.PrefixFrom(Address(r, true), Pick(r, 8, 16, 24, 25, 30, 32)).Masked()
	}
	return netip.PrefixFrom(Address(r, false), Pick(r, 7, 32, 48, 64, 126, 128)).Masked()
}

// Frames returns random frames. Most are ordinary; some have VLAN tags, are fragments, are cut short, or have a damaged header.
func Frames(t *testing.T, r *rand.Rand, count int) (frames []Frame) {
	t.Helper()
	const macBytes, headerBytes = 12, 14
	for range count {
		buffer := gopacket.NewSerializeBuffer()
		options := gopacket.SerializeOptions{FixLengths: true, ComputeChecksums: true}
		if err := gopacket.SerializeLayers(buffer, options, randomLayers(r)...); err != nil {
			t.Fatal(err)
		}
		b := buffer.Bytes()
		switch tag := []byte{0x81, 0, 0, Pick[byte](r, 0, 7)}; r.IntN(20) {
		case 0:
			b = slices.Insert(b, macBytes, tag...)
		case 1:
			b = slices.Insert(b, macBytes, slices.Concat(tag, tag)...)
		case 2:
			b = b[:headerBytes+r.IntN(len(b)-headerBytes)]
		case 3:
			b[macBytes+r.IntN(12)] ^= 1 << r.IntN(8)
		}
		frames = append(frames, Frame{Pick(r, Ports()...), b})
	}
	return frames
}

func randomLayers(r *rand.Rand) []gopacket.SerializableLayer {
	from, _ := net.ParseMAC(MAC(r))
	to, _ := net.ParseMAC(Pick(r, MAC(r), bridgeMAC))
	ipv4, fragment := r.IntN(2) == 0, r.IntN(20) == 0
	source, destination := Address(r, ipv4).AsSlice(), Address(r, ipv4).AsSlice()
	other := Pick(r, layers.IPProtocolICMPv4, layers.IPProtocolICMPv6, layers.IPProtocolGRE)
	protocol := Pick(r, layers.IPProtocolTCP, layers.IPProtocolUDP, other)
	const syn, rst, ack = 2, 4, 16
	transport := make(gopacket.Payload, 20+r.IntN(40)) // a TCP header, which also serves for the other protocols
	binary.BigEndian.PutUint16(transport, Pick[uint16](r, 80, 67, 40000, 40000))
	binary.BigEndian.PutUint16(transport[2:], Pick[uint16](r, 25, 68, 80, 443, 8081, 40000))
	transport[12], transport[13] = 5<<4, Pick[byte](r, ack, ack, ack, syn, syn|ack, rst)
	if ipv4 {
		ip := &layers.IPv4{Version: 4, TTL: 64, Protocol: protocol, SrcIP: source, DstIP: destination}
		if fragment {
			ip.FragOffset = 1
		}
		return []gopacket.SerializableLayer{&layers.Ethernet{SrcMAC: from, DstMAC: to, EthernetType: layers.EthernetTypeIPv4}, ip, transport}
	}
	ip := &layers.IPv6{Version: 6, HopLimit: 64, NextHeader: protocol, SrcIP: source, DstIP: destination}
	all := []gopacket.SerializableLayer{&layers.Ethernet{SrcMAC: from, DstMAC: to, EthernetType: layers.EthernetTypeIPv6}, ip}
	if fragment {
		ip.NextHeader = layers.IPProtocolIPv6Fragment
		all = append(all, &layers.IPv6Fragment{NextHeader: protocol, FragmentOffset: uint16(r.IntN(2)), MoreFragments: true})
	}
	return append(all, transport)
}
