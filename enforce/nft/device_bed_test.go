package nft

import (
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// station sends and receives frames at one end: through the descriptor that QEMU would have for a guest's interface, a packet socket in
// another namespace, or the host's own stack.
type station struct {
	name  string
	mac   fsm.MAC
	v4    netip.Addr
	v6    netip.Addr
	tap   string // only for guests
	write func(frame []byte)
	own   func(to *station, payload []byte) // only for the host: sends through its own stack, IPv4 only

	mu  sync.Mutex
	got map[uint64]int // frames by number
}

func newStation(name string, n byte) *station {
	return &station{
		name: name, mac: fsm.MAC{0x52, 0x54, 0, 0, 0x20, n}, got: make(map[uint64]int),
		v4: netip.AddrFrom4([4]byte{10, 20, 0, n}), v6: netip.AddrFrom16([16]byte{0: 0xfd, 1: 0x20, 15: n}),
	}
}

func (s *station) received(id uint64) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.got[id]
}

const marker = "palisade"

// take counts received payloads, which end with the marker and a number.
func (s *station) take(b []byte) {
	i := strings.LastIndex(string(b), marker)
	if i < 0 || len(b) < i+len(marker)+8 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.got[binary.BigEndian.Uint64(b[i+len(marker):])]++
}

// read receives frames from a descriptor until the test ends, and lets the station write to it.
func (s *station) read(t *testing.T, fd int) {
	t.Helper()
	if err := unix.SetNonblock(fd, true); err != nil {
		t.Fatal(err)
	}
	f := os.NewFile(uintptr(fd), s.name)
	s.write = func(frame []byte) { _, _ = f.Write(frame) } // some kernels return an error for frames that XDP drops
	done := make(chan struct{})
	t.Cleanup(func() { _ = f.Close(); <-done })
	go func() {
		defer close(done)
		b := make([]byte, 2048)
		for {
			n, err := f.Read(b)
			if err != nil {
				return
			}
			s.take(b[:n])
		}
	}()
}

// openTap opens a tap in the namespace as QEMU does, and creates it if necessary.
func openTap(t *testing.T, ns netNS, path, name string) int {
	t.Helper()
	fd := -1
	ns.Do(func() (err error) {
		if fd, err = unix.Open(path, unix.O_RDWR|unix.O_CLOEXEC, 0); err != nil {
			return fmt.Errorf("open %s: %w", path, err)
		}
		req, err := unix.NewIfreq(name)
		if err != nil {
			return err
		}
		req.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI)
		return unix.IoctlIfreq(fd, unix.TUNSETIFF, req)
	})
	return fd
}

// openMacvtap creates a macvtap and opens its character device, which may have no file in /dev.
func openMacvtap(t *testing.T, ns netNS, lower string, s *station) int {
	t.Helper()
	ns.Run("ip", "link", "add", "link", lower, "name", s.tap, "address", s.mac.String(), "type", "macvtap", "mode", "bridge")
	ns.Run("ip", "link", "set", s.tap, "up")
	numbers := strings.TrimSpace(ns.Run("unshare", "-m", "sh", "-c", "mount -t sysfs none /sys && cat /sys/class/net/"+s.tap+"/macvtap/*/dev"))
	major, minor, _ := strings.Cut(numbers, ":")
	number := func(s string) uint32 { n, _ := strconv.ParseUint(s, 10, 32); return uint32(n) }
	path := filepath.Join(t.TempDir(), s.tap)
	if err := unix.Mknod(path, unix.S_IFCHR|0o600, int(unix.Mkdev(number(major), number(minor)))); err != nil {
		t.Fatal(err)
	}
	return openTap(t, ns, path, s.tap)
}

// socket opens a packet socket that sends, and receives every frame.
func (s *station) socket(t *testing.T, ns netNS, device string) {
	t.Helper()
	var fd int
	ns.Do(func() (err error) { fd, err = packetSocket(device); return err })
	s.read(t, fd)
}

// deviceBed has guests on devices of one node, and a station outside.
type deviceBed struct {
	host    netNS
	devices []Device
	all     []*station
	deliver bool // every frame leaves through a device with our rules
	numbers uint64
}

func (b *deviceBed) index(t *testing.T, name string) int {
	t.Helper()
	n, err := strconv.Atoi(strings.TrimSpace(strings.SplitN(b.host.Run("ip", "-o", "link", "show", "dev", name), ":", 2)[0]))
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// shot is one kind of frame.
type shot struct {
	name  string
	frame func(from, to *station, payload []byte) []byte
	flood bool // to all stations
	spoof bool // with the addresses of another station
	arp   bool // not matched by IP address
}

func shots() []shot {
	stranger := newStation("stranger", 0x99)
	ip4 := func(from, to *station, payload []byte) []byte { return ipv4(from.v4, to.v4, payload) }
	ip6 := func(from, to *station, payload []byte) []byte { return ipv6(from.v6, to.v6, payload) }
	everybody := fsm.MAC{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
	return []shot{
		{name: "IPv4", frame: func(from, to *station, p []byte) []byte { return ethernet(to.mac, from.mac, ip4(from, to, p), 0x0800) }},
		{name: "IPv6", frame: func(from, to *station, p []byte) []byte { return ethernet(to.mac, from.mac, ip6(from, to, p), 0x86dd) }},
		{name: "tagged IPv4", frame: func(from, to *station, p []byte) []byte {
			return ethernet(to.mac, from.mac, ip4(from, to, p), 0x8100, 5, 0x0800)
		}},
		{name: "tagged IPv4 with a header in its options", frame: func(from, to *station, p []byte) []byte {
			return ethernet(to.mac, from.mac, withDecoy(ip4(from, to, p), ip4(stranger, stranger, nil)), 0x8100, 5, 0x0800)
		}},
		{name: "twice tagged IPv6", frame: func(from, to *station, p []byte) []byte {
			return ethernet(to.mac, from.mac, ip6(from, to, p), 0x88a8, 5, 0x8100, 6, 0x86dd)
		}},
		{name: "ARP", arp: true, frame: func(from, to *station, p []byte) []byte {
			return ethernet(to.mac, from.mac, append(make([]byte, 28), p...), 0x0806)
		}},
		{name: "broadcast", flood: true, frame: func(from, to *station, p []byte) []byte {
			return ethernet(everybody, from.mac, ip4(from, to, p), 0x0800)
		}},
		{name: "spoofed", spoof: true, frame: func(from, to *station, p []byte) []byte {
			return ethernet(to.mac, stranger.mac, ip4(stranger, to, p), 0x0800)
		}},
	}
}

// ethernet returns a frame. The last of the words is the EtherType of the payload; those before it are VLAN tags.
func ethernet(dst, src fsm.MAC, payload []byte, words ...uint16) []byte {
	b := append(append([]byte{}, dst[:]...), src[:]...)
	for _, w := range words {
		b = binary.BigEndian.AppendUint16(b, w)
	}
	return append(b, payload...)
}

func ipv4(from, to netip.Addr, payload []byte) []byte {
	n := 28 + len(payload)
	b := []byte{0x45, 0, byte(n >> 8), byte(n), 0, 0, 0, 0, 64, 17, 0, 0}
	b = append(append(b, from.AsSlice()...), to.AsSlice()...)
	sum := uint32(0)
	for i := 0; i < 20; i += 2 {
		sum += uint32(b[i])<<8 | uint32(b[i+1])
	}
	sum = sum>>16 + sum&0xffff
	binary.BigEndian.PutUint16(b[10:], ^uint16(sum+sum>>16))
	b = append(b, port>>8, port&0xff, port>>8, port&0xff, byte((n-20)>>8), byte(n-20), 0, 0)
	return append(b, payload...)
}

// withDecoy puts another IPv4 header and other ports into the options of a packet, 22 bytes behind its beginning. Linux 7.3 looks for the
// header there if a guest sends a frame with a VLAN tag. The checksum is wrong afterwards, but no receiver checks it.
func withDecoy(packet, decoy []byte) []byte {
	const otherPorts = "\x00\x01\x00\x01"
	b := slices.Concat(packet[:20], []byte{0, 0}, decoy[:20], []byte(otherPorts), []byte{0, 0}, packet[20:])
	b[0] += 7 // words of options
	binary.BigEndian.PutUint16(b[2:], uint16(len(b)))
	return b
}

func ipv6(from, to netip.Addr, payload []byte) []byte {
	n := 8 + len(payload)
	b := append([]byte{0x60, 0, 0, 0, byte(n >> 8), byte(n), 17, 64}, from.AsSlice()...)
	b = append(b, to.AsSlice()...)
	b = append(b, port>>8, port&0xff, port>>8, port&0xff, byte(n>>8), byte(n), 0xab, 0xcd) // no receiver checks it
	return append(b, payload...)
}

// sent has the frames that one station has sent to another.
type sent struct {
	id       uint64
	what     string
	from, to *station
	cut      bool
}

// shoot sends every kind of frame between all stations. Only frames that are not blocked may arrive, and all of those must.
func (b *deviceBed) shoot(t *testing.T, what string, cut func(s shot, from, to *station) bool) {
	t.Helper()
	const each = 5
	var list []sent
	for _, from := range b.all {
		for _, to := range b.all {
			for _, s := range shots() {
				stack := from.own != nil || to.own != nil
				if from == to || stack && (s.name != "IPv4") {
					continue
				}
				b.numbers++
				list = append(list, sent{b.numbers, s.name, from, to, cut(s, from, to)})
				payload := binary.BigEndian.AppendUint64([]byte(marker), b.numbers)
				for range each {
					if from.own != nil {
						from.own(to, payload)
					} else {
						from.write(s.frame(from, to, payload))
					}
				}
			}
		}
	}
	var lost []string
	if !wait.Reached(func() bool {
		lost = nil
		for _, f := range list {
			if n := f.to.received(f.id); !f.cut && n < each {
				lost = append(lost, fmt.Sprintf("%s from %s to %s: %d of %d", f.what, f.from.name, f.to.name, each-n, each))
			}
		}
		return len(lost) == 0
	}) {
		t.Errorf("%s: innocents lost frames: %s", what, strings.Join(lost, ", "))
	}
	for _, f := range list {
		if n := f.to.received(f.id); f.cut && n > 0 {
			t.Errorf("%s: %s from %s to %s: %d of %d frames leaked", what, f.what, f.from.name, f.to.name, n, each)
		}
	}
}

// open waits until frames pass between all stations.
func (b *deviceBed) open(t *testing.T) {
	t.Helper()
	for _, from := range b.all {
		for _, to := range b.all {
			if from == to {
				continue
			}
			b.numbers++
			payload := binary.BigEndian.AppendUint64([]byte(marker), b.numbers)
			wait.Until(t, "frames pass from "+from.name+" to "+to.name, func() bool {
				if from.own != nil {
					from.own(to, payload)
				} else {
					from.write(shots()[0].frame(from, to, payload))
				}
				return to.received(b.numbers) > 0
			})
		}
	}
}

// hostStation returns a station for the host's own stack behind one of its interfaces.
func hostStation(t *testing.T, ns netNS, device string, n byte, guests ...*station) *station {
	t.Helper()
	s := newStation("host", n)
	ns.Run("ip", "link", "set", device, "address", s.mac.String(), "up")
	ns.Run("ip", "addr", "add", s.v4.String()+"/24", "dev", device)
	for _, g := range guests {
		ns.Run("ip", "neigh", "replace", g.v4.String(), "lladdr", g.mac.String(), "dev", device, "nud", "permanent")
	}
	var conn *net.UDPConn
	ns.Do(func() (err error) {
		conn, err = net.ListenUDP("udp4", &net.UDPAddr{Port: port})
		return err
	})
	s.own = func(to *station, payload []byte) {
		_, _ = conn.WriteToUDPAddrPort(payload, netip.AddrPortFrom(to.v4, port))
	}
	done := make(chan struct{})
	t.Cleanup(func() { _ = conn.Close(); <-done })
	go func() {
		defer close(done)
		b := make([]byte, 2048)
		for {
			n, err := conn.Read(b)
			if err != nil {
				return
			}
			s.take(b[:n])
		}
	}()
	return s
}

// everyBlock blocks one guest by each kind of element while other guests are not blocked, and lifts the block again.
func (b *deviceBed) everyBlock(t *testing.T, k *Kernel, victim *station) {
	t.Helper()
	party := func(from, to *station) bool { return from == victim || to == victim }
	index := k.index
	block := func(what string, cut func(shot, *station, *station) bool, list ...enforce.Element) {
		t.Helper()
		index++
		apply(t, k, index, list, nil)
		b.shoot(t, what, cut)
		verify(t, k)
		if loose := k.Unenforced(); len(loose) > 0 {
			t.Errorf("%s: not in force: %v", what, loose)
		}
		index++
		apply(t, k, index, nil, list)
	}
	addresses := func(s shot, from, to *station) bool {
		return !s.arp && (to == victim || from == victim && !s.spoof)
	}
	block("by tap", func(_ shot, from, to *station) bool { return party(from, to) }, tap(victim.tap))
	block("by hardware address", func(s shot, from, to *station) bool {
		return to == victim && !s.flood || from == victim && !s.spoof
	}, enforce.Element{MAC: victim.mac})
	block("by address", addresses, prefix(victim.v4.String()), prefix(victim.v6.String()))
	block("by prefix", addresses,
		enforce.Element{Prefix: netip.PrefixFrom(victim.v4, 31).Masked()}, enforce.Element{Prefix: netip.PrefixFrom(victim.v6, 127).Masked()})
	one := func(treatment enforce.Treatment) enforce.Element {
		return enforce.Element{Tap: victim.tap, Treatment: treatment}
	}
	block("what it gets", func(_ shot, _, to *station) bool { return to == victim }, one("in"))
	block("what it sends", func(_ shot, from, _ *station) bool { return from == victim }, one("out"))
	block("reject and redirect", func(_ shot, from, to *station) bool { return party(from, to) }, one("reject_in"), one("redirect_out"))
	b.shoot(t, "after all", nobody)
}

// uplink gives the host an interface to the outside, with a station there.
func (b *deviceBed) uplink(t *testing.T, device string, n byte) *station {
	t.Helper()
	outside, s := newNetNS(t), newStation("outside", n)
	b.host.Run("ip", "link", "add", device, "type", "veth", "peer", "name", "eth0", "address", s.mac.String(), "netns", outside.Path())
	for _, ns := range []netNS{b.host, outside} {
		ns.Run("sysctl", "-qw", "net.ipv6.conf.all.disable_ipv6=1")
	}
	b.host.Run("ip", "link", "set", device, "up")
	outside.Run("ip", "link", "set", "eth0", "promisc", "on", "up")
	s.socket(t, outside, "eth0")
	return s
}

func (b *deviceBed) device(t *testing.T, name string, p Path) {
	t.Helper()
	b.devices = append(b.devices, Device{Name: name, Index: b.index(t, name), Path: p})
	slices.SortFunc(b.devices, func(a, b Device) int { return a.Index - b.Index })
}

func (b *deviceBed) set(t *testing.T, k *Kernel) {
	t.Helper()
	if err := k.SetDevices(t.Context(), b.devices); err != nil {
		t.Fatal(err)
	}
}
