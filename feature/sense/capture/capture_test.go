package capture

import (
	"bytes"
	"fmt"
	"net"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/gopacket/gopacket"
	"github.com/gopacket/gopacket/layers"
	"github.com/gopacket/gopacket/pcapgo"
)

func frame(t testing.TB, all ...gopacket.SerializableLayer) []byte {
	t.Helper()
	b := gopacket.NewSerializeBuffer()
	if err := gopacket.SerializeLayers(b, gopacket.SerializeOptions{FixLengths: true}, all...); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func ethernet(of layers.EthernetType) *layers.Ethernet {
	return &layers.Ethernet{SrcMAC: make(net.HardwareAddr, 6), DstMAC: make(net.HardwareAddr, 6), EthernetType: of}
}

func v4(of layers.IPProtocol) *layers.IPv4 {
	return &layers.IPv4{Version: 4, IHL: 5, Protocol: of, SrcIP: net.IPv4(192, 0, 2, 1), DstIP: net.IPv4(192, 0, 2, 2)}
}

func TestHeaders(t *testing.T) {
	from, to := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	last := v4(layers.IPProtocolUDP)
	last.FragOffset = 10
	v6 := &layers.IPv6{Version: 6, NextHeader: layers.IPProtocolTCP, SrcIP: net.ParseIP("2001:db8::1"), DstIP: net.ParseIP("2001:db8::2")}
	syn := &layers.TCP{SrcPort: 1024, DstPort: 25, SYN: true, Seq: 7}
	for _, c := range []struct {
		name string
		data []byte
		want Headers
	}{
		{"UDP", frame(t, ethernet(layers.EthernetTypeIPv4), v4(layers.IPProtocolUDP), &layers.UDP{SrcPort: 53, DstPort: 4000}),
			Headers{Source: from, Destination: to, Protocol: "UDP", SourcePort: 53, DestinationPort: 4000}},
		{"a later fragment", frame(t, ethernet(layers.EthernetTypeIPv4), last, gopacket.Payload("12345678")),
			Headers{Source: from, Destination: to, Protocol: "UDP", Fragment: true}},
		{"SYN in a VLAN over IPv6", frame(t, ethernet(layers.EthernetTypeDot1Q), &layers.Dot1Q{Type: layers.EthernetTypeIPv6}, v6, syn),
			Headers{Source: netip.MustParseAddr("2001:db8::1"), Destination: netip.MustParseAddr("2001:db8::2"), Protocol: "TCP", SourcePort: 1024,
				DestinationPort: 25, SYN: true, end: 8}},
		{"ping", frame(t, ethernet(layers.EthernetTypeIPv4), v4(layers.IPProtocolICMPv4), &layers.ICMPv4{}),
			Headers{Source: from, Destination: to, Protocol: "ICMP"}},
		{"ARP", frame(t, ethernet(layers.EthernetTypeARP), gopacket.Payload("arp")), Headers{Protocol: "other"}},
		{"nothing", nil, Headers{Protocol: "other"}},
	} {
		got := readHeaders(c.data)
		if got.keep, got.ip = 0, 0; !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s:\ngot  %+v\nwant %+v", c.name, got, c.want)
		}
	}
}

// TestSamplesHaveNoText looks at what is kept of packets that carry a mail, or quote one.
func TestSamplesHaveNoText(t *testing.T) {
	const text = "RCPT TO:<ann@example.com>"
	tcp := &layers.TCP{SrcPort: 1024, DstPort: 25, ACK: true, Options: []layers.TCPOption{{OptionType: layers.TCPOptionKindNop}}}
	first, last := v4(layers.IPProtocolTCP), v4(layers.IPProtocolTCP)
	first.Flags, last.FragOffset = layers.IPv4MoreFragments, 10
	v6 := &layers.IPv6{Version: 6, NextHeader: layers.IPProtocolTCP, SrcIP: net.ParseIP("2001:db8::1"), DstIP: net.ParseIP("2001:db8::2")}
	odd := *v6
	odd.NextHeader = layers.IPProtocolIPv6Fragment
	quoted := frame(t, v4(layers.IPProtocolTCP), tcp, gopacket.Payload(text))
	vlan := &layers.Dot1Q{Type: layers.EthernetTypeIPv4}
	icmp := &layers.ICMPv4{}
	for name, c := range map[string]struct {
		data []byte
		want int
	}{
		"mail":           {frame(t, ethernet(layers.EthernetTypeIPv4), v4(layers.IPProtocolTCP), tcp, gopacket.Payload(text)), 14 + 20 + 24},
		"mail over IPv6": {frame(t, ethernet(layers.EthernetTypeIPv6), v6, tcp, gopacket.Payload(text)), 14 + 40 + 24},
		"mail in a VLAN": {
			frame(t, ethernet(layers.EthernetTypeDot1Q), vlan, v4(layers.IPProtocolTCP), tcp, gopacket.Payload(text)),
			18 + 20 + 24,
		},
		"mail over PPPoE": {
			frame(t, ethernet(layers.EthernetTypePPPoESession), &layers.PPPoE{Version: 1, Type: 1}, &layers.PPP{PPPType: layers.PPPTypeIPv4},
				v4(layers.IPProtocolTCP), tcp, gopacket.Payload(text)),
			14,
		},
		"a first fragment":   {frame(t, ethernet(layers.EthernetTypeIPv4), first, tcp, gopacket.Payload(text)), 14 + 20},
		"a later fragment":   {frame(t, ethernet(layers.EthernetTypeIPv4), last, gopacket.Payload(text)), 14 + 20},
		"a fragment in IPv6": {frame(t, ethernet(layers.EthernetTypeIPv6), &odd, gopacket.Payload(text)), 14 + 40},
		"an error": {
			frame(t, ethernet(layers.EthernetTypeIPv4), v4(layers.IPProtocolICMPv4), icmp, gopacket.Payload(quoted)),
			14 + 20 + 8 + 28,
		},
	} {
		if keep := readHeaders(c.data).keep; keep != c.want || bytes.Contains(c.data[:min(keep, len(c.data))], []byte("RCPT")) {
			t.Errorf("%s: %d bytes are kept, want %d", name, keep, c.want)
		}
	}
}

func TestOthersReadTheFile(t *testing.T) {
	at := time.Unix(1_700_000_000, 123)
	c := &Capture{Packets: []Packet{{data: []byte("headers"), info: gopacket.CaptureInfo{Timestamp: at, Length: 900}}}}
	var file bytes.Buffer
	if err := c.WritePcap(&file); err != nil {
		t.Fatal(err)
	}
	r, err := pcapgo.NewReader(&file)
	if err != nil {
		t.Fatal(err)
	}
	data, info, err := r.ReadPacketData()
	if err != nil || string(data) != "headers" || !info.Timestamp.Equal(at) || info.Length != 900 || r.LinkType() != layers.LinkTypeEthernet ||
		r.Snaplen() != SnapLength {
		t.Errorf("%q, %+v, %v, %v", data, info, r, err)
	}
}

// FuzzHeaders: a packet can be wrong in any way.
func FuzzHeaders(f *testing.F) {
	f.Add(frame(f, ethernet(layers.EthernetTypeIPv4), v4(layers.IPProtocolUDP), &layers.UDP{SrcPort: 53, DstPort: 4000}))
	f.Fuzz(func(_ *testing.T, data []byte) { readHeaders(data) })
}

// TestASummaryIsSmall: summaries go into the replicated state, so they must be small whatever an attacker sends.
func TestASummaryIsSmall(t *testing.T) {
	c := &Capture{OneOf: 7}
	for i := range MaxPackets {
		h := Headers{Source: netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), Destination: netip.MustParseAddr("192.0.2.2"),
			Protocol: "UDP", SourcePort: uint16(1 + i), DestinationPort: 80}
		if i%4 == 0 {
			h.Source = netip.MustParseAddr("192.0.2.9")
		}
		c.Packets = append(c.Packets, Packet{Headers: h, info: gopacket.CaptureInfo{Length: 100}})
	}
	s := c.Summary()
	if got := fmt.Sprint(s.Sources, s.AllSources, s.Destinations, s.FromPorts, s.ToPorts,
		s.Length); got != "[{192.0.2.9 25 false}] 3001 [{192.0.2.2 100 false}] [] [{UDP 80 100 false}] 100" {
		t.Error(got)
	}
}
