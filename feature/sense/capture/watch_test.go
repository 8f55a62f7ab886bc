package capture

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/gopacket/gopacket"
	"github.com/gopacket/gopacket/layers"
	"github.com/gopacket/gopacket/pcapgo"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/internal/testutil/wait"
)

var guestMAC = [6]byte{2, 0, 0, 0, 0, 2}

// watchBridge watches a guest on a bridge while send writes frames at the far end of the node's uplink.
func watchBridge(t *testing.T, length time.Duration, send func(began time.Time, write func(frame []byte))) *Watched {
	t.Helper()
	node, outside := testnet.NewNamespace(t), testnet.NewNamespace(t)
	node.RunInput("link add br0 up type bridge\nlink add up0 up master br0 type veth peer name wire netns "+outside.Path()+
		"\nlink add tap0 up master br0 type veth peer name eth0 netns "+outside.Path()+"\n", "ip", "-batch", "-")
	node.Run("sysctl", "-eqw", "net.bridge.bridge-nf-call-iptables=0") // the frames have no checksums
	outside.RunInput("link set wire up\nlink set eth0 up\n", "ip", "-batch", "-")
	wait.Until(t, "the bridge forwards", func() bool { return strings.Count(node.Run("bridge", "link"), "state forwarding") == 2 })
	var wire int
	outside.Do(func() (err error) { wire, err = testnet.PacketSocket("wire"); return err })
	defer func() { _ = unix.Close(wire) }()
	var w *Watch
	node.Do(func() (err error) {
		w, err = StartWatch(Guest{
			Interfaces: []Interface{{Name: "tap0", MAC: guestMAC}},
			MACs:       [][6]byte{guestMAC}, Addresses: []netip.Prefix{netip.MustParsePrefix("192.0.2.2/32")},
		})
		return err
	})
	if on, err := unix.GetsockoptInt(w.sockets[2].ring.descriptor(), unix.SOL_PACKET, unix.PACKET_IGNORE_OUTGOING); err == nil && on != 1 {
		t.Error("the kernel copies all packets that the node sends")
	}
	ctx, stop := context.WithCancel(t.Context())
	var watched *Watched
	done := make(chan error)
	go func() {
		var err error
		watched, err = w.Run(ctx, length)
		done <- err
	}()
	send(w.began, func(frame []byte) {
		if _, err := unix.Write(wire, frame); err != nil {
			t.Error(err)
		}
	})
	stop()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	return watched
}

func datagram(t *testing.T, to [6]byte, text string) []byte {
	t.Helper()
	link := &layers.Ethernet{SrcMAC: net.HardwareAddr{2, 0, 0, 0, 0, 9}, DstMAC: to[:], EthernetType: layers.EthernetTypeIPv4}
	return frame(t, link, v4(layers.IPProtocolUDP), &layers.UDP{SrcPort: 4000, DstPort: 53}, gopacket.Payload(text))
}

func TestAWatchKeepsOnlyHeadersOfTheGuestsPackets(t *testing.T) {
	w := watchBridge(t, time.Hour, func(_ time.Time, write func([]byte)) {
		write(datagram(t, guestMAC, "a secret of this customer"))
		write(datagram(t, [6]byte{2, 0, 0, 0, 0, 3}, "for another customer with the same address; the bridge floods it"))
	})
	if len(w.Samples) != 2 || w.Samples[0].Point != Delivered || w.Samples[1].Point != Arrived {
		t.Fatalf("the samples are %+v", w.Samples)
	}
	var file bytes.Buffer
	if err := w.WritePcap(&file); err != nil {
		t.Fatal(err)
	}
	r, err := pcapgo.NewReader(&file)
	if err != nil {
		t.Fatal(err)
	}
	data, info, err := r.ReadPacketData()
	if err != nil || len(data) != 14+20+8 || info.Length != len(data)+len("a secret of this customer") {
		t.Errorf("the file has %q of %d bytes; error: %v", data, info.Length, err)
	}
	if _, _, err := r.ReadPacketData(); !errors.Is(err, io.EOF) {
		t.Errorf("the file has the packet twice; error: %v", err)
	}
}

func TestAWatchSamplesAFloodInTheKernel(t *testing.T) {
	const length = 500 * time.Millisecond
	packet, sent := datagram(t, guestMAC, "flood"), 0.0
	w := watchBridge(t, length, func(began time.Time, write func([]byte)) {
		for ; time.Since(began) < length; sent++ {
			write(packet)
		}
	})
	counted, variance := float64(w.Lost), 0.0
	for _, s := range w.Samples {
		counted += float64(s.Weight)
		variance += float64(s.Weight * s.Weight)
	}
	t.Logf("%d samples and %d lost packets stand for %.0f; %.0f were sent, and passed two points", len(w.Samples), w.Lost, counted, sent)
	tolerance := 6*math.Sqrt(variance) + float64(w.Lost)/2 + sent/20 + 2
	if len(w.Samples) > 3*budget || math.Abs(counted-2*sent) > tolerance {
		t.Errorf("want at most %d samples, and a count within %.0f", 3*budget, tolerance)
	}
}
