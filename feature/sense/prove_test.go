package sense

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"testing"

	"github.com/gopacket/gopacket"
	"github.com/gopacket/gopacket/layers"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/feature/sense/capture"
)

// TestOnlyTheFloodProvesItsSource checks that a source counts as genuine only if it sends its requests over a real TCP connection.
// A guest gets packets from four addresses, and only the first may count:
//
//   - 10.0.0.1 sends requests over a TCP connection.
//   - 10.0.0.3 sends only UDP, which anybody can forge.
//   - 10.0.0.4 has a TCP connection, but most packets with its address are UDP.
//   - 10.0.0.5 has no connection, and sends TCP segments with one made-up ACK number. The guest's resets echo that number.
func TestOnlyTheFloodProvesItsSource(t *testing.T) {
	if !ownNetwork(t) {
		return
	}
	receiver(t)
	run(t, "ip", "addr", "add", "10.0.0.3/24", "dev", "tap0")
	run(t, "ip", "addr", "add", "10.0.0.4/24", "dev", "tap0")
	talks, forged, customer := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.3"), netip.MustParseAddr("10.0.0.4")
	var talk, floods []net.Conn
	for _, from := range []netip.Addr{talks, customer} {
		c, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: from.AsSlice()}}).Dial("tcp4", "10.0.0.2:9001")
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()
		talk = append(talk, c)
	}
	for _, from := range []netip.Addr{forged, customer, customer} {
		c, err := net.DialUDP("udp4", &net.UDPAddr{IP: from.AsSlice()}, &net.UDPAddr{IP: net.IPv4(10, 0, 0, 2), Port: 9000})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()
		floods = append(floods, c)
	}
	run(t, "ip", "addr", "add", "10.0.0.5/24", "dev", "tap0")
	blindSender := netip.MustParseAddr("10.0.0.5")
	raw, err := net.DialIP("ip4:tcp", &net.IPAddr{IP: blindSender.AsSlice()}, &net.IPAddr{IP: net.IPv4(10, 0, 0, 2)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = raw.Close() }()
	strayACK := &layers.TCP{SrcPort: 4000, DstPort: 9001, ACK: true, Ack: 12345}
	_ = strayACK.SetNetworkLayerForChecksum(&layers.IPv4{SrcIP: blindSender.AsSlice(), DstIP: net.IPv4(10, 0, 0, 2)}) // can't fail
	done := make(chan []netip.Addr)
	go func() {
		proven, err := provenAddresses(t, "tap0", talks, forged, customer, blindSender)
		if err != nil {
			t.Error(err)
		}
		done <- proven
	}()
	for b := make([]byte, 100); ; {
		select {
		case proven := <-done:
			if !slices.Equal(proven, []netip.Addr{talks}) {
				t.Errorf("proven are %v", proven)
			}
			return
		default:
			for _, c := range talk {
				if _, err := c.Write(b); err != nil {
					t.Fatal(err)
				}
				if _, err := c.Read(b); err != nil {
					t.Fatal(err)
				}
			}
			for _, c := range floods {
				if _, err := c.Write(b); err != nil {
					t.Fatal(err)
				}
			}
			request := gopacket.NewSerializeBuffer()
			if err := gopacket.SerializeLayers(request, gopacket.SerializeOptions{FixLengths: true, ComputeChecksums: true}, strayACK,
				gopacket.Payload(b)); err != nil {
				t.Fatal(err)
			}
			if _, err := raw.Write(request.Bytes()); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// TestAHostThatTalksToAContainerIsProven does the same with a container behind venet0, whose packets have no Ethernet headers. The test
// builds all packets itself.
func TestAHostThatTalksToAContainerIsProven(t *testing.T) {
	if !ownNetwork(t) {
		return
	}
	behind := containers(t)
	outside, err := unix.Socket(unix.AF_INET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.IPPROTO_RAW)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Close(outside) }()
	container, talks, forged := netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	packet := func(from, to netip.Addr, tcp *layers.TCP) []byte {
		b := gopacket.NewSerializeBuffer()
		ip := &layers.IPv4{Version: 4, TTL: 64, Protocol: layers.IPProtocolTCP, SrcIP: from.AsSlice(), DstIP: to.AsSlice()}
		_ = tcp.SetNetworkLayerForChecksum(ip) // never fails for IPv4
		if err := gopacket.SerializeLayers(b, gopacket.SerializeOptions{FixLengths: true, ComputeChecksums: true}, ip, tcp,
			gopacket.Payload("request")); err != nil {
			t.Fatal(err)
		}
		return b.Bytes()
	}
	done := make(chan []netip.Addr)
	go func() {
		proven, err := provenAddresses(t, venet, talks, forged)
		if err != nil {
			t.Error(err)
		}
		done <- proven
	}()
	for seq := uint32(1); ; seq++ {
		select {
		case proven := <-done:
			if !slices.Equal(proven, []netip.Addr{talks}) {
				t.Errorf("proven are %v", proven)
			}
			return
		default:
			if _, err := behind.Write(packet(container, talks, &layers.TCP{SrcPort: 80, DstPort: 4000, Seq: seq, ACK: true})); err != nil {
				t.Fatal(err)
			}
			for _, from := range []netip.Addr{talks, forged} {
				p := packet(from, container, &layers.TCP{SrcPort: 4000, DstPort: 80, ACK: true, Ack: seq})
				if err := unix.Sendto(outside, p, 0, &unix.SockaddrInet4{Addr: container.As4()}); err != nil && !errors.Is(err, unix.ENOBUFS) {
					t.Fatal(err)
				}
			}
		}
	}
}

// provenAddresses returns the addresses that provably send at least 10 requests a second to a device.
func provenAddresses(t *testing.T, device string, addresses ...netip.Addr) (proven []netip.Addr, err error) {
	var sources []netip.Prefix
	for _, a := range addresses {
		sources = append(sources, netip.PrefixFrom(a, a.BitLen()))
	}
	sources, err = capture.ProveSources(t.Context(), device, sources, 10)
	for _, s := range sources {
		proven = append(proven, s.Addr())
	}
	return proven, err
}
