package count

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/testutil/openvswitch"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// cable is the file behind a tap, macvtap or tun interface of the host. For the interface of a guest, QEMU has this file open: what it
// writes is what the guest sends.
type cable struct {
	t  testing.TB
	fd int
}

// openCable opens the file of an interface; flags are those of TUNSETIFF.
func (n netNS) openCable(path, name string, flags uint16) cable {
	n.t.Helper()
	c := cable{n.t, -1}
	n.do(func() (err error) {
		if c.fd, err = unix.Open(path, unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0); err != nil {
			return fmt.Errorf("open %s: %w", path, err)
		}
		req, err := unix.NewIfreq(name)
		if err != nil {
			return err
		}
		req.SetUint16(flags | unix.IFF_NO_PI)
		return unix.IoctlIfreq(c.fd, unix.TUNSETIFF, req)
	})
	n.t.Cleanup(func() { _ = unix.Close(c.fd) })
	return c
}

func (c cable) send(packet []byte) {
	c.t.Helper()
	if _, err := unix.Write(c.fd, packet); err != nil {
		c.t.Fatalf("send %x: %v", packet, err)
	}
}

// read returns the packets that have come since the last call.
func (c cable) read() (all [][]byte) {
	c.t.Helper()
	for b := make([]byte, 2000); ; {
		n, err := unix.Read(c.fd, b)
		if errors.Is(err, unix.EAGAIN) {
			return all
		}
		if err != nil {
			c.t.Fatal(err)
		}
		all = append(all, bytes.Clone(b[:n]))
	}
}

// mark is the data of the packets that these tests send, and distinguishes them from packets of the kernel.
const mark = "counted by the test"

// datagram is a UDP packet with the mark whose headers a router accepts.
func datagram(from, to string) []byte {
	data := join(udpPorts(4000, 4001, len(mark))[:8], []byte(mark))
	src, dst := netip.MustParseAddr(from), netip.MustParseAddr(to)
	if src.Is6() {
		p := ip6(unix.IPPROTO_UDP, data)
		copy(p[8:], src.AsSlice())
		copy(p[24:], dst.AsSlice())
		return p
	}
	p := ip4(unix.IPPROTO_UDP, 0, data)
	copy(p[12:], src.AsSlice())
	copy(p[16:], dst.AsSlice())
	sum := uint32(0)
	for i := 0; i < 20; i += 2 {
		sum += uint32(binary.BigEndian.Uint16(p[i:]))
	}
	binary.BigEndian.PutUint16(p[10:], ^uint16(sum+sum>>16))
	return p
}

// TestGuestsBehindOneInterface has containers behind an interface without Ethernet frames, as OpenVZ's venet0 is. They send packets to each
// other through the host. The test compares the counts with the packets that arrive behind the interface.
func TestGuestsBehindOneInterface(t *testing.T) {
	eachHook(t, func(t *testing.T, by method) {
		host := newNetNS(t)
		host.run("", "sysctl", "-qw", "net.ipv6.conf.all.disable_ipv6=0", "net.ipv6.conf.default.disable_ipv6=0", "net.ipv4.ip_forward=1",
			"net.ipv6.conf.all.forwarding=1")
		venet := host.openCable("/dev/net/tun", "venet0", unix.IFF_TUN)
		host.run("link set venet0 up\nroute add 10.1.0.0/24 dev venet0\nroute add fd00:1::/64 dev venet0\n", "ip", "-batch", "-")
		m := host.openBy(by)
		shared := host.index("venet0")
		host.do(func() error { return m.Attach(shared, Shared) })
		guests := map[string][]string{"one": {"10.1.0.1", "fd00:1::1", "10.1.0.11"}, "two": {"10.1.0.2", "fd00:1::2"}}
		number := map[string]int{}
		for name, addresses := range guests {
			number[name] = share(t, m, addresses...)
		}
		const each = 50
		sent := map[string]uint64{}
		marked := 0
		for range each {
			for _, p := range [][2]string{{"10.1.0.1", "10.1.0.2"}, {"10.1.0.11", "10.1.0.2"}, {"fd00:1::1", "fd00:1::2"}, {"10.1.0.2", "10.1.0.1"},
				{"10.1.0.3", "10.1.0.4"}} {
				venet.send(datagram(p[0], p[1]))
				sent[p[0]]++
				marked++
			}
		}
		arrived, size := map[string]uint64{}, map[string]uint64{}
		wait.Until(t, "all have arrived", func() bool {
			for _, p := range venet.read() {
				to, _ := netip.AddrFromSlice(p[16:20])
				if p[0]>>4 == 6 {
					to, _ = netip.AddrFromSlice(p[24:40])
				}
				arrived[to.String()]++
				size[to.String()] += uint64(len(p)) + etherHeader
				if bytes.Contains(p, []byte(mark)) && (p[0]>>4 == 4 && p[9] == unix.IPPROTO_UDP || p[0]>>4 == 6 && p[6] == unix.IPPROTO_UDP) {
					marked--
				}
			}
			return marked == 0
		})
		got := m.read()
		if len(got) != len(guests) {
			t.Errorf("counts of %d guests, want %d", len(got), len(guests))
		}
		for name, addresses := range guests {
			var in, length, out uint64
			for _, a := range addresses {
				in, length, out = in+arrived[a], length+size[a], out+sent[a]
			}
			if c := got[number[name]]; c.In.Packets != in || c.In.Bytes != length || c.Out.Packets != out || c.Out.UDP != out || c.Out.Remotes == 0 {
				t.Errorf("%s: %d packets of %d bytes arrived, and %d were sent; counted %+v", name, in, length, out, c)
			}
		}
		if _, err := m.Share([]netip.Addr{netip.MustParseAddr("10.1.0.9"), netip.MustParseAddr("10.1.0.1")}); err == nil {
			t.Error("two guests have one address")
		}
		if err := m.Unshare(number["one"]); err != nil {
			t.Error(err)
		}
		second := share(t, m, "10.1.0.1", "10.1.0.9")
		if c, known := m.read()[second]; !known || c != (Counts{}) || second == number["one"] {
			t.Errorf("a new guest begins with %+v", c)
		}
	})
}

func share(t testing.TB, m meter, addresses ...string) int {
	t.Helper()
	var all []netip.Addr
	for _, a := range addresses {
		all = append(all, netip.MustParseAddr(a))
	}
	guest, err := m.Share(all)
	if err != nil {
		t.Fatal(err)
	}
	return guest
}

// TestFramesOfASharer sends every kind of frame over a shared interface. IP packets must count as they do on an interface of one guest.
func TestFramesOfASharer(t *testing.T) { eachHook(t, testFramesOfASharer) }

func testFramesOfASharer(t *testing.T, by method) {
	n := newNode(t)
	m := n.host.openBy(by)
	n.host.do(func() error { return m.Attach(n.a.tap, Shared) })
	a, b := share(t, m, "10.0.0.1", "fd00::1"), share(t, m, "10.0.0.2", "fd00::2")
	for i, c := range frameCases() {
		m.memory.period = anew(i)
		before := m.read()
		n.a.send(c.frame)
		n.b.wait(1)
		want := c.want
		if want != (Direction{}) {
			want.Packets, want.Bytes = 1, uint64(len(c.frame))
		}
		after := m.read()
		if got := since(after[a].Out, before[a].Out); got != want || after[b].In != (Counts{}.In) {
			t.Errorf("%s:\ngot  %+v\nwant %+v\nto the other %+v", c.name, got, want, after[b].In)
		}
	}
}

// TestDevices has guests on macvtap, on a tap that the host routes to, and on Open vSwitch. What arrives at both ends must be what is
// counted.
func TestDevices(t *testing.T) { eachHook(t, testDevices) }

func testDevices(t *testing.T, by method) {
	guestMAC, outsideMAC := []byte{0x52, 0x54, 0, 0, 0x20, 2}, []byte{0x52, 0x54, 0, 0, 0x20, 9}
	for _, c := range []struct {
		name string
		kind Kind
		plug func(host netNS) cable
	}{
		{"macvtap", Macvtap, func(host netNS) cable {
			host.run("link add link up0 name guest address 52:54:00:00:20:02 type macvtap mode bridge\nlink set guest up\n", "ip", "-batch", "-")
			number := strings.TrimSpace(host.run("", "unshare", "-m", "sh", "-c",
				"mount -t sysfs none /sys && cat /sys/class/net/guest/macvtap/*/dev"))
			var major, minor uint32
			if _, err := fmt.Sscanf(number, "%d:%d", &major, &minor); err != nil {
				host.t.Fatal(err)
			}
			path := filepath.Join(host.t.TempDir(), "guest")
			if err := unix.Mknod(path, unix.S_IFCHR|0o600, int(unix.Mkdev(major, minor))); err != nil {
				host.t.Fatal(err)
			}
			return host.openCable(path, "guest", unix.IFF_TAP)
		}},
		{"routed tap", Tap, func(host netNS) cable {
			tap := host.openCable("/dev/net/tun", "guest", unix.IFF_TAP)
			host.run("", "sysctl", "-qw", "net.ipv4.ip_forward=1")
			host.run(`link set guest address 52:54:00:00:20:09 up
link set up0 address 52:54:00:00:20:02
route add 10.1.0.1 dev guest
route add 10.1.0.2 dev up0
neigh add 10.1.0.1 lladdr 52:54:00:00:20:02 dev guest
neigh add 10.1.0.2 lladdr 52:54:00:00:20:09 dev up0
`, "ip", "-batch", "-")
			return tap
		}},
		{"Open vSwitch", Tap, func(host netNS) cable {
			s := openvswitch.Start(host.t, host.path())
			s.Run("add-br", "ovs0", "--", "set", "bridge", "ovs0", "datapath_type=netdev", "fail-mode=standalone", "--", "add-port", "ovs0", "up0")
			tap := host.openCable("/dev/net/tun", "guest", unix.IFF_TAP)
			host.run("link set guest up\n", "ip", "-batch", "-")
			s.Run("add-port", "ovs0", "guest")
			return tap
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			host, outside := newNetNS(t), guest{netNS: newNetNS(t)}
			host.run("link add up0 type veth peer name eth0 netns "+outside.path()+"\nlink set up0 up\n", "ip", "-batch", "-")
			outside.run("link set eth0 address 52:54:00:00:20:09 up\n", "ip", "-batch", "-")
			outside.open("eth0")
			tap := c.plug(host)
			const out, in = 30, 20
			toOutside := join(outsideMAC, guestMAC, be16(unix.ETH_P_IP), datagram("10.1.0.1", "10.1.0.2"))
			toGuest := join(guestMAC, outsideMAC, be16(unix.ETH_P_IP), datagram("10.1.0.2", "10.1.0.1"))
			got := 0
			arrived := func() int {
				for _, f := range tap.read() {
					if bytes.Contains(f, []byte(mark)) {
						got++
					}
				}
				return got
			}
			wait.Until(t, "packets pass", func() bool { // a switch may need a while
				outside.send(toGuest)
				return arrived() > 0
			})
			wait.Until(t, "all of these have passed", func() bool { before := arrived(); waitQuiet(tap); return arrived() == before })
			m, tapIndex := host.openBy(by), host.index("guest")
			host.do(func() error { return m.Attach(tapIndex, c.kind) })
			got = 0
			outside.received()
			for range out {
				tap.send(toOutside)
			}
			for range in {
				outside.send(toGuest)
			}
			wait.Until(t, "all have arrived", func() bool { return arrived() == in })
			if n := outside.wait(out); n != out {
				t.Errorf("%d packets arrived outside, %d were sent", n, out)
			}
			if c := m.read()[tapIndex]; c.In.UDP != in || c.Out.UDP != out {
				t.Errorf("%d arrived at the guest, %d outside; counted %+v", in, out, c)
			}
		})
	}
}

// waitQuiet waits for the next packet to a guest, for at most a tenth of a second.
func waitQuiet(c cable) {
	const quiet = 100 // ms
	_, _ = unix.Poll([]unix.PollFd{{Fd: int32(c.fd), Events: unix.POLLIN}}, quiet)
}
