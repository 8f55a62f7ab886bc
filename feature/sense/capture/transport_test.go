package capture

import (
	"net"
	"testing"

	"github.com/gopacket/gopacket"
	"github.com/gopacket/gopacket/layers"
)

func TestTransport(t *testing.T) {
	ip4, ip6, secret := ethernet(layers.EthernetTypeIPv4), ethernet(layers.EthernetTypeIPv6), gopacket.Payload("a password, in clear text")
	v6 := func(next layers.IPProtocol) *layers.IPv6 {
		return &layers.IPv6{Version: 6, NextHeader: next, SrcIP: net.ParseIP("2001:db8::1"), DstIP: net.ParseIP("2001:db8::2")}
	}
	first, later := v4(layers.IPProtocolUDP), v4(layers.IPProtocolUDP)
	first.Flags, later.FragOffset = layers.IPv4MoreFragments, 10
	udp, dns := &layers.UDP{SrcPort: 4000, DstPort: 53}, Transport{Protocol: 17, SourcePort: 4000, DestinationPort: 53}
	options := gopacket.Payload{44, 0, 1, 4, 0, 0, 0, 0}
	for name, c := range map[string]struct {
		data []byte
		want Transport
		end  int
	}{
		"UDP": {frame(t, ip4, v4(layers.IPProtocolUDP), udp, secret), dns, 42},
		"TCP": {
			frame(t, ip4, v4(layers.IPProtocolTCP), &layers.TCP{SrcPort: 1, DstPort: 2, RST: true, ACK: true}, secret),
			Transport{Protocol: 6, SourcePort: 1, DestinationPort: 2, RST: true, ACK: true}, 54,
		},
		"a ping": {
			frame(t, ip4, v4(layers.IPProtocolICMPv4), &layers.ICMPv4{TypeCode: 8 << 8}, secret), Transport{Protocol: 1, ICMPType: 8}, 42,
		},
		"a tunnel":         {frame(t, ip4, v4(layers.IPProtocolGRE), secret), Transport{Protocol: 47}, 34},
		"a first fragment": {frame(t, ip4, first, udp, secret), dns, 42},
		"a later fragment": {frame(t, ip4, later, secret), Transport{Protocol: 17, Missing: true}, 34},
		"a first fragment behind options of IPv6": {
			frame(t, ip6, v6(layers.IPProtocolIPv6Destination), options, gopacket.Payload{17, 0, 0, 1, 0, 0, 0, 0}, udp, secret), dns, 78,
		},
		"a later fragment of IPv6": {
			frame(t, ip6, v6(layers.IPProtocolIPv6Fragment), gopacket.Payload{17, 0, 0, 8, 0, 0, 0, 0}, secret),
			Transport{Protocol: 17, Missing: true}, 62,
		},
		"options that are longer than the packet": {
			frame(t, ip6, v6(layers.IPProtocolIPv6Destination), gopacket.Payload{6, 200, 0, 0, 0, 0, 0, 0}),
			Transport{Protocol: 6, Missing: true}, 62,
		},
	} {
		h := readHeaders(c.data)
		if got, end := readTransport(c.data, &h); got != c.want || end != c.end {
			t.Errorf("%s: %+v up to byte %d, want %+v up to %d", name, got, end, c.want, c.end)
		}
		for size := range c.data {
			if h := readHeaders(c.data[:size]); h.Source.IsValid() {
				if _, end := readTransport(c.data[:size], &h); end > size {
					t.Errorf("%s, cut to %d bytes: the headers end at %d", name, size, end)
				}
			}
		}
	}
}
