package sense

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/gopacket/gopacket"
	"github.com/gopacket/gopacket/layers"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// forged sends packets to the guest for at least a second until enough returns true, 10 s at most. It sends about 4,000 a second, from
// changing addresses in 192.0.2.0/24 and 198.51.100.0/24. l4 returns the content of packet i.
func forged(t *testing.T, enough func() bool, protocol layers.IPProtocol, l4 func(i uint32) gopacket.SerializableLayer) {
	t.Helper()
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.IPPROTO_RAW)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Close(fd) }()
	guest := netip.MustParseAddr("10.0.0.2").As4()
	i := uint32(0)
	begin, pace := time.Now(), time.Tick(10*time.Millisecond)
	wait.Until(t, "the flood is noticed", func() bool {
		<-pace
		for range 40 {
			i++
			from := [4]byte{192, 0, 2, byte(i)}
			if i&256 != 0 {
				from = [4]byte{198, 51, 100, byte(i)}
			}
			ip := &layers.IPv4{Version: 4, TTL: 64, Protocol: protocol, SrcIP: from[:], DstIP: guest[:]}
			of := l4(i)
			if tcp, ok := of.(*layers.TCP); ok {
				_ = tcp.SetNetworkLayerForChecksum(ip) // never fails for IPv4
			}
			b := gopacket.NewSerializeBuffer()
			if err := gopacket.SerializeLayers(b, gopacket.SerializeOptions{FixLengths: true, ComputeChecksums: true}, ip, of); err != nil {
				t.Fatal(err)
			}
			if err := unix.Sendto(fd, b.Bytes(), 0, &unix.SockaddrInet4{Addr: guest}); err != nil && !errors.Is(err, unix.ENOBUFS) {
				t.Fatal(err)
			}
		}
		return time.Since(begin) >= time.Second && enough()
	})
}

// TestAVictimIsNoAbuser floods a guest with forged packets, all of which its kernel answers: with resets, with SYN/ACKs, and with answers
// to pings. These answers must not count as abuse by the guest.
func TestAVictimIsNoAbuser(t *testing.T) {
	if !ownNetwork(t) {
		return
	}
	receiver(t)
	fleet := apitest.New(t)
	fleet.RunVM("vm-1", "web", "n1", "10.0.0.2")
	const thresholds = `{"syn_flood": 300, "icmp_flood": 300, "scan": 50, "syn_flood_out": 300, "icmp_flood_out": 300, "flood_out": 300, "udp_flood_out": 300}`
	fleet.Apply(fsm.PutObject{Kind: kindThresholds.Name(), ID: ofFleet, Data: thresholds})
	start(t, fleet, map[string][]fsm.NIC{"vm-1": {{Tap: "tap0"}}})
	time.Sleep(step) // until its packets are counted
	kinds := func() (all []string) {
		for _, i := range newestFirst(fleet.View(), "") {
			all = append(all, i.Kind)
		}
		slices.Sort(all)
		return all
	}
	number := func(i uint32) uint32 {
		return binary.BigEndian.Uint32([]byte{byte(i * 7), byte(i * 31), byte(i >> 8), byte(i)})
	}
	for _, flood := range []struct {
		name     string
		protocol layers.IPProtocol
		packet   func(i uint32) gopacket.SerializableLayer
		want     []string // kinds of all incidents since the beginning
	}{
		{"ACKs", layers.IPProtocolTCP, func(i uint32) gopacket.SerializableLayer {
			return &layers.TCP{SrcPort: layers.TCPPort(1024 + i%60_000), DstPort: 80, Seq: number(i), Ack: number(i + 1), ACK: true}
		}, nil},
		{"SYNs", layers.IPProtocolTCP, func(i uint32) gopacket.SerializableLayer {
			return &layers.TCP{SrcPort: layers.TCPPort(1024 + i%60_000), DstPort: 9001, Seq: number(i), SYN: true, Window: 64_000}
		}, []string{"syn_flood"}},
		{"pings", layers.IPProtocolICMPv4, func(i uint32) gopacket.SerializableLayer {
			return &layers.ICMPv4{TypeCode: layers.CreateICMPv4TypeCode(layers.ICMPv4TypeEchoRequest, 0), Id: uint16(i)}
		}, []string{"icmp_flood", "syn_flood"}},
	} {
		forged(t, func() bool { return len(kinds()) >= len(flood.want) }, flood.protocol, flood.packet)
		if got := kinds(); !slices.Equal(got, flood.want) {
			t.Errorf("after a flood of %s there are %v, want %v", flood.name, got, flood.want)
		}
	}
	for _, i := range newestFirst(fleet.View(), "") {
		if incident.KindOf(i.Kind).FromVM {
			t.Errorf("the victim is called %s", i.Kind)
		}
	}
}
