package antispoof

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// frameOf is an Ethernet frame.
func frameOf(dst, src string, typ uint16, payload ...byte) []byte {
	d, _ := fsm.ParseMAC(dst)
	s, _ := fsm.ParseMAC(src)
	return append(binary.BigEndian.AppendUint16(append(append([]byte{}, d[:]...), s[:]...), typ), payload...)
}

func arpOf(op byte, sha, spa, tpa string) []byte {
	m, _ := fsm.ParseMAC(sha)
	from, to := netip.MustParseAddr(spa).As4(), netip.MustParseAddr(tpa).As4()
	b := append([]byte{0, 1, 8, 0, 6, 4, 0, op}, m[:]...)
	b = append(append(b, from[:]...), 0, 0, 0, 0, 0, 0)
	return append(b, to[:]...)
}

func inIP4(src, dst string, protocol byte, payload ...byte) []byte {
	s, d := netip.MustParseAddr(src).As4(), netip.MustParseAddr(dst).As4()
	n := 20 + len(payload)
	b := append([]byte{0x45, 0, byte(n >> 8), byte(n), 0, 0, 0, 0, 64, protocol, 0, 0}, s[:]...)
	b = append(b, d[:]...)
	sum := uint32(0)
	for i := 0; i < 20; i += 2 {
		sum += uint32(b[i])<<8 | uint32(b[i+1])
	}
	for sum > 0xffff {
		sum = sum&0xffff + sum>>16
	}
	binary.BigEndian.PutUint16(b[10:], ^uint16(sum))
	return append(b, payload...)
}

func inIP6(src, dst string, next byte, payload ...byte) []byte {
	s, d := netip.MustParseAddr(src).As16(), netip.MustParseAddr(dst).As16()
	b := append([]byte{0x60, 0, 0, 0, byte(len(payload) >> 8), byte(len(payload)), next, 255}, s[:]...)
	return append(append(b, d[:]...), payload...)
}

func udpOf(from, to uint16) []byte {
	b := binary.BigEndian.AppendUint16(nil, from)
	b = binary.BigEndian.AppendUint16(b, to)
	return append(b, 0, 16, 0, 0, 'p', 'a', 'l', 'i', 's', 'a', 'd', 'e')
}

// icmp6Of returns a message of neighbour discovery with its target address.
func icmp6Of(typ byte, target string) []byte {
	a := netip.MustParseAddr(target).As16()
	return append([]byte{typ, 0, 0, 0, 0, 0, 0, 0}, a[:]...)
}

const (
	macOwn, macOther, macHost = "52:54:00:00:00:02", "52:54:00:00:00:99", "52:54:00:00:07:01"
	everybody                 = "ff:ff:ff:ff:ff:ff"
	etherARP                  = 0x0806
	ether4                    = 0x0800
	ether6                    = 0x86dd
	ownLinkLocal              = "fe80::5054:ff:fe00:2"
)

// spoofs returns frames that a guest sends. Registered for the guest are the MAC address 52:54:00:00:00:02, the addresses 10.7.0.2 and
// fd07::2, and the prefixes 10.7.8.0/24 and fd07:8::/64. pass is true for frames that a restricted guest may send.
func spoofs() []struct {
	what  string
	pass  bool
	frame []byte
} {
	const other4, other6 = "10.7.0.5", "fd07::5"
	test := []byte("palisade")
	tagged := func(tags []byte, inner []byte) []byte {
		return append(append(append([]byte{}, inner[:12]...), tags...), inner[12:]...)
	}
	own := frameOf(everybody, macOwn, ether4, inIP4("10.7.0.2", other4, 253, test...)...)
	return []struct {
		what  string
		pass  bool
		frame []byte
	}{
		{"its own IPv4", true, own},
		{"its own IPv6", true, frameOf(everybody, macOwn, ether6, inIP6("fd07::2", other6, 253, test...)...)},
		{"an address of its IPv4 prefix", true, frameOf(everybody, macOwn, ether4, inIP4("10.7.8.9", other4, 253, test...)...)},
		{"an address of its IPv6 prefix", true, frameOf(everybody, macOwn, ether6, inIP6("fd07:8::9", other6, 253, test...)...)},
		{"a link-local address of its MAC", true, frameOf(everybody, macOwn, ether6, inIP6(ownLinkLocal, other6, 253, test...)...)},
		{"IPv6 behind an extension header", true,
			frameOf(everybody, macOwn, ether6, inIP6("fd07::2", other6, 60, append([]byte{253, 0, 1, 4, 0, 0, 0, 0}, test...)...)...)},
		{"a later fragment of its own", true, func() []byte {
			f := append([]byte{}, own...)
			f[14+6], f[14+7] = 0, 9
			sum := uint32(f[14+10])<<8 + uint32(f[14+11]) - 9 // RFC 1624
			f[14+10], f[14+11] = byte(sum>>8), byte(sum)
			return f
		}()},
		{"another MAC", false, frameOf(everybody, macOther, ether4, inIP4("10.7.0.2", other4, 253, test...)...)},
		{"another IPv4", false, frameOf(everybody, macOwn, ether4, inIP4("10.7.0.7", other4, 253, test...)...)},
		{"an IPv4 beside its prefix", false, frameOf(everybody, macOwn, ether4, inIP4("10.7.9.9", other4, 253, test...)...)},
		{"another IPv6", false, frameOf(everybody, macOwn, ether6, inIP6("fd07::7", other6, 253, test...)...)},
		{"another link-local address", false, frameOf(everybody, macOwn, ether6, inIP6("fe80::1", other6, 253, test...)...)},
		{"IPv6 with cut headers", false, frameOf(everybody, macOwn, ether6, inIP6("fd07::2", other6, 60, 58, 9)...)},
		{"a router advertised where nobody can read it", false,
			frameOf(everybody, macOwn, ether6, inIP6(ownLinkLocal, "ff02::1", 44, 60, 0, 0, 1, 0, 0, 0, 1, 58, 9, 1, 4, 0, 0, 0, 0)...)},
		{"DHCP asked for", true, frameOf(everybody, macOwn, ether4, inIP4("0.0.0.0", "255.255.255.255", 17, udpOf(68, 67)...)...)},
		{"DHCP renewed", true, frameOf(everybody, macOwn, ether4, inIP4("10.7.0.2", "10.7.0.1", 17, udpOf(68, 67)...)...)},
		{"DHCP answered", false, frameOf(everybody, macOwn, ether4, inIP4("10.7.0.2", "255.255.255.255", 17, udpOf(67, 68)...)...)},
		{"something else of nobody", false, frameOf(everybody, macOwn, ether4, inIP4("0.0.0.0", "255.255.255.255", 17, udpOf(68, 69)...)...)},
		{"DHCPv6 asked for", true, frameOf(everybody, macOwn, ether6, inIP6(ownLinkLocal, "ff02::1:2", 17, udpOf(546, 547)...)...)},
		{"DHCPv6 answered", false, frameOf(everybody, macOwn, ether6, inIP6(ownLinkLocal, other6, 17, udpOf(547, 546)...)...)},
		{"ARP for itself", true, frameOf(everybody, macOwn, etherARP, arpOf(1, macOwn, "10.7.0.2", other4)...)},
		{"ARP for an address of its prefix", true, frameOf(everybody, macOwn, etherARP, arpOf(2, macOwn, "10.7.8.1", other4)...)},
		{"an ARP probe", true, frameOf(everybody, macOwn, etherARP, arpOf(1, macOwn, "0.0.0.0", "10.7.0.2")...)},
		{"ARP for another", false, frameOf(everybody, macOwn, etherARP, arpOf(2, macOwn, "10.7.0.1", other4)...)},
		{"ARP that names another MAC", false, frameOf(everybody, macOwn, etherARP, arpOf(2, macOther, "10.7.0.2", other4)...)},
		{"ARP of another kind", false,
			frameOf(everybody, macOwn, etherARP, append([]byte{0, 6}, arpOf(2, macOwn, "10.7.0.2", other4)[2:]...)...)},
		{"ARP cut short", false, frameOf(everybody, macOwn, etherARP, 0, 1, 8, 0)},
		{"RARP of its own", true, frameOf(everybody, macOwn, 0x8035, arpOf(3, macOwn, "0.0.0.0", "0.0.0.0")...)},
		{"RARP for another", false, frameOf(everybody, macOwn, 0x8035, arpOf(3, macOther, "0.0.0.0", "0.0.0.0")...)},
		{"is my address taken?", true, frameOf(everybody, macOwn, ether6, inIP6("::", "ff02::1:ff00:2", 58, icmp6Of(135, "fd07::2")...)...)},
		{"is another's address taken?", false,
			frameOf(everybody, macOwn, ether6, inIP6("::", "ff02::1:ff00:7", 58, icmp6Of(135, "fd07::7")...)...)},
		{"a multicast report of nobody", true,
			frameOf(everybody, macOwn, ether6, inIP6("::", "ff02::16", 0, append([]byte{58, 0, 5, 2, 0, 0, 1, 0}, icmp6Of(143, "::")...)...)...)},
		{"something else of nobody over IPv6", false, frameOf(everybody, macOwn, ether6, inIP6("::", other6, 253, test...)...)},
		{"who has another's address?", true,
			frameOf(everybody, macOwn, ether6, inIP6("fd07::2", "ff02::1:ff00:5", 58, icmp6Of(135, other6)...)...)},
		{"its own address told", true, frameOf(everybody, macOwn, ether6, inIP6("fd07::2", "ff02::1", 58, icmp6Of(136, "fd07::2")...)...)},
		{"another's address told", false, frameOf(everybody, macOwn, ether6, inIP6("fd07::2", "ff02::1", 58, icmp6Of(136, "fd07::1")...)...)},
		{"a router asked for", true, frameOf(everybody, macOwn, ether6, inIP6(ownLinkLocal, "ff02::2", 58, icmp6Of(133, "::")...)...)},
		{"a router advertised", false, frameOf(everybody, macOwn, ether6, inIP6(ownLinkLocal, "ff02::1", 58, icmp6Of(134, "::")...)...)},
		{"a router advertised behind an extension header", false,
			frameOf(everybody, macOwn, ether6,
				inIP6(ownLinkLocal, "ff02::1", 60, append([]byte{58, 0, 1, 4, 0, 0, 0, 0}, icmp6Of(134, "::")...)...)...)},
		{"a redirect", false, frameOf(everybody, macOwn, ether6, inIP6(ownLinkLocal, "ff02::1", 58, icmp6Of(137, "fd07::1")...)...)},
		{"a VLAN tag", false, tagged([]byte{0x81, 0, 0, 5}, own)},
		{"the tag of no VLAN", false, tagged([]byte{0x81, 0, 0, 0}, own)},
		{"an 802.1ad tag", false, tagged([]byte{0x88, 0xa8, 0, 5}, own)},
		{"two tags", false, tagged([]byte{0x88, 0xa8, 0, 5, 0x81, 0, 0, 6}, own)},
		{"two 802.1Q tags", false, tagged([]byte{0x81, 0, 0, 5, 0x81, 0, 0, 6}, own)},
		{"a tag of older switches", false, tagged([]byte{0x91, 0, 0, 5}, own)},
		{"a protocol that nobody knows", false, frameOf(everybody, macOwn, 0x88b5, test...)},
		{"a frame of a spanning tree", false, frameOf("01:80:c2:00:00:00", macOwn, 38, append([]byte{0x42, 0x42, 3}, make([]byte, 35)...)...)},
	}
}

// wireTap sends from one guest and counts what arrives at another.
type wireTap struct {
	t       *testing.T
	out, in int
	serial  uint32
}

func newWireTap(t *testing.T, from, to *testnet.Endpoint) *wireTap {
	t.Helper()
	w := &wireTap{t: t}
	from.NS.Do(func() (err error) { w.out, err = testnet.PacketSocket("eth0"); return err })
	device := "eth0"
	if to.Name == "host" {
		device = "br0"
	}
	to.NS.Do(func() (err error) { w.in, err = testnet.PacketSocket(device); return err })
	t.Cleanup(func() { _ = unix.Close(w.out); _ = unix.Close(w.in) })
	return w
}

// send sends a frame and returns its number. In a broadcast frame, it replaces the destination by a multicast address that contains the
// number, by which arrived recognizes the frame.
func (w *wireTap) send(frame []byte) uint32 {
	w.t.Helper()
	w.serial++
	if frame[0] == 0xff {
		frame = append([]byte{3, 'p', 'a', 'l', byte(w.serial >> 8), byte(w.serial)}, frame[6:]...)
	}
	w.raw(frame)
	return w.serial
}

func (w *wireTap) raw(frame []byte) {
	w.t.Helper()
	if _, err := unix.Write(w.out, frame); err != nil {
		w.t.Fatal(err)
	}
}

// drain discards the frames that have arrived.
func (w *wireTap) drain() {
	for buf := make([]byte, 2048); ; {
		if _, err := unix.Read(w.in, buf); err != nil {
			return
		}
	}
}

// numbered returns the next number, and a payload that contains it. It is for routed packets, whose Ethernet header does not arrive.
func (w *wireTap) numbered() (uint32, []byte) {
	w.serial++
	return w.serial, []byte{'r', 'o', 'u', 't', byte(w.serial >> 8), byte(w.serial)}
}

// arrived reads frames until the one with the number last has arrived, and returns the numbers of all. It ignores VLAN tags, because the
// kernel may have removed them.
func (w *wireTap) arrived(last uint32) map[uint32]bool {
	w.t.Helper()
	got, buf := make(map[uint32]bool), make([]byte, 2048)
	wait.Succeeds(w.t, fmt.Sprintf("frame %d arrives", last), func() error {
		for !got[last] {
			size, err := unix.Read(w.in, buf)
			switch {
			case errors.Is(err, unix.EAGAIN):
				return fmt.Errorf("only %v have arrived", got)
			case err != nil:
				w.t.Fatal(err)
			case size > 14 && string(buf[:4]) == "\x03pal":
				got[uint32(binary.BigEndian.Uint16(buf[4:]))] = true
			case size > 14 && string(buf[size-6:size-2]) == "rout":
				got[uint32(binary.BigEndian.Uint16(buf[size-2:]))] = true
			}
		}
		return nil
	})
	return got
}
