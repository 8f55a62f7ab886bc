package testnet

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/testutil/wait"
)

// controlBytes is the rate at which a block lets one class of control packets pass, and the size of its burst.
const controlBytes = 32 << 10

// CheckTooBig checks that "too big" from the outside reaches a guest whose ICMP is closed or flooded, but only at a bounded rate.
func (b *Net) CheckTooBig(t *testing.T, what string, guest *Endpoint) {
	t.Helper()
	b.CheckTooBigOver(t, what, guest, guest.V4)
	b.CheckTooBigOver(t, what, guest, guest.V6)
}

// CheckTooBigOver is CheckTooBig for one address of the guest.
func (b *Net) CheckTooBigOver(t *testing.T, what string, guest *Endpoint, to netip.Addr) {
	t.Helper()
	const size, few, many = 500, 10, 2000
	t.Run(fmt.Sprintf("%s, too big to %s", what, to), func(t *testing.T) {
		count := guest.count(t, "prerouting priority -500", "icmp type 3 icmp code 4", "icmpv6 type 2")
		message := make([]byte, size)
		message[0], message[1] = 3, 4
		if to.Is6() {
			message[0], message[1] = 2, 0
		}
		begin := time.Now()
		b.Outside.sendICMP(t, to, message, many)
		wait.Until(t, "some pass", func() bool { // the other IP version may have used up the burst
			b.Outside.sendICMP(t, to, message, few)
			return count() >= 3*few
		})
		if got, most := count(), int(controlBytes*(1+time.Since(begin).Seconds())/size)+many/4; got > most {
			t.Errorf("%d packets have passed, want at most %d", got, most)
		}
	})
}

func (e *Endpoint) sendICMP(t *testing.T, to netip.Addr, message []byte, times int) {
	t.Helper()
	network := "ip4:icmp"
	if to.Is6() {
		network = "ip6:ipv6-icmp"
	}
	var c net.PacketConn
	e.NS.Do(func() (err error) {
		c, err = new(net.ListenConfig).ListenPacket(t.Context(), network, "")
		return err
	})
	defer func() { _ = c.Close() }()
	for range times {
		if _, err := c.WriteTo(message, &net.IPAddr{IP: to.AsSlice()}); err != nil {
			t.Fatal(err)
		}
	}
}

// CheckNeighbours checks that the guests of the bridge find each other by ARP and neighbour discovery at the first attempt, while the
// blocked one exchanges a flood with the outside.
func (b *Net) CheckNeighbours(t *testing.T, what string) {
	t.Helper()
	defer Flood(b.Flow(b.Outside, b.Blocked, false), b.Flow(b.Blocked, b.Outside, false))()
	for _, pair := range [][2]*Endpoint{{b.Innocent, b.Blocked}, {b.Blocked, b.Innocent}} {
		from, to := pair[0], pair[1]
		from.NS.Run("sysctl", "-qw", "net.ipv4.neigh.eth0.retrans_time_ms=600000", "net.ipv6.neigh.eth0.retrans_time_ms=600000")
		for _, address := range []netip.Addr{to.V4, to.V6} {
			b.Flow(b.Outside, b.Blocked, false).Send(100)
			b.Flow(b.Blocked, b.Outside, false).Send(100)
			from.NS.Run("ip", "neigh", "del", address.String(), "dev", "eth0")
			b.Flow(from, to, address.Is6()).Send(1)
			wait.Until(t, fmt.Sprintf("%s: %s finds %s", what, from.Name, address), func() bool {
				return strings.Contains(from.NS.Run("ip", "neigh", "show", address.String()), "lladdr")
			})
		}
	}
}

// CheckPings checks that no echo request from the outside reaches a guest.
func (b *Net) CheckPings(t *testing.T, what string, guest *Endpoint) {
	t.Helper()
	t.Run(what+", pings", func(t *testing.T) {
		count := guest.count(t, "prerouting priority -500", "icmp type echo-request", "icmpv6 type echo-request")
		b.Outside.sendICMP(t, guest.V4, []byte{8, 0, 0xf7, 0xff, 0, 0, 0, 0}, 10)
		b.Outside.sendICMP(t, guest.V6, []byte{128, 0, 0, 0, 0, 0, 0, 0}, 10)
		after := b.Flow(b.Outside, guest, true)
		after.Send(1)
		after.Arrived(t, 1)
		if n := count(); n > 0 {
			t.Errorf("%d pings have passed", n)
		}
	})
}

// CheckMerged checks that a limit of packets a second also holds for packets that an interface has merged from many.
func (b *Net) CheckMerged(t *testing.T, what string, from, to *Endpoint, rate int) {
	t.Helper()
	const port, segment, segments, sends = Port + 9, 1400, 40, 200
	var in, out *net.UDPConn
	to.NS.Do(func() (err error) {
		in, err = net.ListenUDP("udp4", &net.UDPAddr{Port: port})
		return err
	})
	defer func() { _ = in.Close() }()
	from.NS.Do(func() (err error) {
		out, err = net.DialUDP("udp4", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to.V4, port)))
		return err
	})
	defer func() { _ = out.Close() }()
	t.Run(what+", merged packets", func(t *testing.T) {
		before, begin := to.receivedBytes(t), time.Now()
		for range sends {
			if _, _, err := out.WriteMsgUDP(make([]byte, segment*segments), segmentedBy(segment), nil); err != nil {
				t.Fatal(err)
			}
		}
		_ = in.SetReadDeadline(time.Now().Add(wait.Patience))
		if _, err := io.ReadFull(in, make([]byte, segment)); err != nil {
			t.Fatalf("nothing passes: %v", err)
		}
		got := to.receivedBytes(t) - before
		if most := int(float64(rate*1500)*(1+time.Since(begin).Seconds())) + 192<<10; got > most {
			t.Errorf("%d bytes have passed, want at most %d", got, most)
		}
	})
}

// segmentedBy returns the control message that makes the kernel send a datagram as one merged packet of many.
func segmentedBy(size uint16) []byte {
	message := binary.NativeEndian.AppendUint64(nil, uint64(unix.CmsgLen(2)))
	message = binary.NativeEndian.AppendUint32(message, unix.SOL_UDP)
	message = binary.NativeEndian.AppendUint32(message, unix.UDP_SEGMENT)
	return append(binary.NativeEndian.AppendUint16(message, size), 0, 0, 0, 0, 0, 0)
}

func (e *Endpoint) receivedBytes(t *testing.T) (n int) {
	t.Helper()
	_, counts, _ := strings.Cut(e.NS.Run("cat", "/proc/net/dev"), "eth0:")
	if _, err := fmt.Sscan(counts, &n); err != nil {
		t.Fatal(err)
	}
	return n
}
