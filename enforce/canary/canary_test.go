package canary

import (
	"bytes"
	"net"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// alone moves the test to a thread in a network namespace of its own, which ends with the thread.
func alone(t *testing.T) {
	t.Helper()
	nstest.Unshare(t)
	run(t, "", "ip", "link", "set", "lo", "up")
}

func run(t *testing.T, input, name string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Stdin = strings.NewReader(input)
	out, err := nstest.Output(cmd)
	if err != nil {
		t.Fatalf("%s %v: %v\n%s", name, args, err, out)
	}
	return out
}

// wall has rules like those that package nft creates for Elements. Rules that the canary's packets do not reach are left out.
const wall = `
table bridge palisade {
 set taps { type ifname; elements = { "palcan1" } }
 set macs { type ether_addr; elements = { 02:70:61:6c:00:01 } }
 set a4 { type ipv4_addr; elements = { 127.112.97.108 } }
 set a6 { type ipv6_addr; elements = { 100::7061:6c } }
 chain pre {
  type filter hook prerouting priority -500; policy accept;
  iifname @taps drop
  ether saddr @macs drop
  ip saddr @a4 drop
  ip6 saddr @a6 drop
 }
}
table inet palisade {
 set a4 { type ipv4_addr; elements = { 127.112.97.108 } }
 chain out { type filter hook output priority -500; policy accept; ip daddr @a4 drop; }
}
`

func fly(t *testing.T, c *Canary) Flight {
	t.Helper()
	f, err := c.Fly(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// open opens a canary before there are rules, and waits until packets pass from both of its ports. Open itself can't wait for the port that
// will be blocked.
func open(t *testing.T, c *Canary) {
	t.Helper()
	if err := c.Open(); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the test packets arrive on every path", func() bool { return len(fly(t, c).Passed) == len(Paths()) })
}

// TestFlight: blocked packets do not arrive. If anything lets them pass on a path, that path is reported.
func TestFlight(t *testing.T) {
	alone(t)
	c := New(Options{Wait: 300 * time.Millisecond})
	open(t, c)
	defer func() { _ = c.Close() }()
	for _, s := range []struct {
		name, script  string
		passed, blind []Path
	}{
		{"no rules", "", Paths(), nil},
		{"the wall", wall, nil, nil},
		{"no tap", wall + `delete element bridge palisade taps { "palcan1" }`, []Path{BridgeTap}, nil},
		{"no hardware address", wall + "flush set bridge palisade macs", []Path{BridgeMAC}, nil},
		{"no IPv4", wall + "flush set bridge palisade a4\nflush set inet palisade a4", []Path{BridgeIPv4, HostIPv4}, nil},
		{"no IPv6", wall + "flush set bridge palisade a6", []Path{BridgeIPv6}, nil},
		{"asleep", wall + "add table bridge palisade { flags dormant; }", Paths()[:4], nil},
		{"an accept of others in front",
			wall + "table bridge x { chain pre { type filter hook prerouting priority -1000; policy accept; counter accept; }; }", nil, nil},
		{"others drop all", wall + "table bridge x { chain pre { type filter hook prerouting priority -1000; policy drop; }; }\n" +
			"table inet x { chain out { type filter hook output priority -1000; policy drop; }; }", nil, Paths()},
	} {
		run(t, "", "nft", "flush ruleset")
		for part := range strings.SplitAfterSeq(s.script, wall) { // nft 1.1.3 crashes if one file both creates and changes the table
			run(t, part+"\n", "nft", "-f", "-")
		}
		var f Flight
		// Fly does not wait for packets that arrive late.
		wait.Until(t, s.name+": packets pass", func() bool { f = fly(t, c); return len(f.Passed) >= len(s.passed) })
		slices.Sort(f.Passed)
		slices.Sort(s.passed)
		if !slices.Equal(f.Passed, s.passed) || !slices.Equal(f.Blind, s.blind) {
			t.Errorf("%s: passed %v, blind %v", s.name, f.Passed, f.Blind)
		}
	}
}

// TestPortsThatOthersChange: Fly returns an error if another program sets the port of the blocked packets down or takes it off the bridge.
// No packet arrives from there then, so the test would prove nothing about the rules.
func TestPortsThatOthersChange(t *testing.T) {
	alone(t)
	for _, change := range []string{"down", "nomaster"} {
		c := New(Options{Wait: 100 * time.Millisecond})
		open(t, c)
		run(t, "", "ip", "link", "set", "palcan1", change)
		const want = "somebody has set palcan1 down or taken it off " + bridgeName
		if f, err := c.Fly(t.Context()); err == nil || err.Error() != want {
			t.Errorf("with palcan1 set %s, it found %+v and the error %v, want %q", change, f, err, want)
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}
}

// TestNothingLeaves: the node forwards packets and has an uplink with a default route. No test packet leaves through it, even if nothing is
// dropped, and Close removes all interfaces.
func TestNothingLeaves(t *testing.T) {
	alone(t)
	run(t, `link add up0 type veth peer name far0
link set up0 addrgenmode none
link set far0 addrgenmode none
link set up0 up
link set far0 up
addr add 192.0.2.1/24 dev up0
route add default via 192.0.2.2
neigh add 192.0.2.2 lladdr 02:00:00:00:00:02 dev up0
`, "ip", "-batch", "-")
	run(t, "", "sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv4.conf.all.rp_filter=0", "net.ipv6.conf.all.forwarding=1")
	left := listen(t, "far0")
	before := run(t, "", "ip", "-o", "link")
	c := New(Options{})
	open(t, c)
	for range 3 {
		if f := fly(t, c); len(f.Passed) != len(Paths()) {
			t.Errorf("without rules, passed %v, blind %v", f.Passed, f.Blind)
		}
	}
	if addrs := run(t, "", "ip", "-o", "addr"); strings.Contains(addrs, "palcan") {
		t.Errorf("a link has an address:\n%s", addrs)
	}
	if n := left(); n != 0 {
		t.Errorf("%d packets left the node", n)
	}
	stray, err := net.Dial("udp4", "192.0.2.2:9")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := stray.Write([]byte("palisade")); err != nil || left() != 1 {
		t.Errorf("a packet that leaves the node was not counted, so this test proves nothing (error: %v)", err)
	}
	_ = stray.Close()
	if err := c.Close(); err != nil {
		t.Error(err)
	}
	if after := run(t, "", "ip", "-o", "link"); after != before {
		t.Errorf("links remain:\n%s", after)
	}
}

// TestSocketsAreClosedOnce: after a failure, Open closes links that openLinks has closed already.
func TestSocketsAreClosedOnce(t *testing.T) {
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	l := &links{out: fd, in: -1}
	if err := l.close(); err != nil {
		t.Fatal(err)
	}
	if err := l.close(); err != nil {
		t.Errorf("it closed the socket twice: %v", err)
	}
}

// listen returns a function that counts the frames which an interface has received since its last call and which contain "palisade": the
// test packets, and errors that quote them.
func listen(t *testing.T, name string) func() int {
	t.Helper()
	l, err := netlink.LinkByName(name)
	if err != nil {
		t.Fatal(err)
	}
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Close(fd) })
	if err := unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: 0x0300, Ifindex: l.Attrs().Index}); err != nil {
		t.Fatal(err)
	}
	return func() (n int) {
		for b := make([]byte, 2048); ; {
			size, _, err := unix.Recvfrom(fd, b, 0)
			if err != nil {
				return n
			}
			if bytes.Contains(b[:size], []byte("palisade")) {
				n++
			}
		}
	}
}

// TestOfAnEarlierLife: interfaces that an earlier process left are replaced. Those of other programs stay.
func TestOfAnEarlierLife(t *testing.T) {
	alone(t)
	killed := New(Options{})
	if err := killed.Open(); err != nil {
		t.Fatal(err)
	}
	c := New(Options{})
	if err := c.Open(); err != nil {
		t.Fatal(err)
	}
	if f := fly(t, c); len(f.Blind) != 0 {
		t.Errorf("blind on %v", f.Blind)
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
	run(t, "", "ip", "link", "add", bridgeName, "type", "bridge")
	run(t, "", "ip", "link", "add", portBlocked, "type", "veth", "peer", "name", portBlocked+endSuffix)
	if err := c.Open(); err != nil {
		t.Errorf("after a process that was killed while it created the interfaces: %v", err)
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
	run(t, "", "ip", "link", "add", portFree, "type", "bridge")
	if err := c.Open(); err == nil || !strings.Contains(err.Error(), "not the canary's") {
		t.Errorf("with an interface of somebody else: %v", err)
	}
	if out := run(t, "", "ip", "-o", "link"); !strings.Contains(out, portFree+":") {
		t.Errorf("Open has removed the interface of somebody else:\n%s", out)
	}
}

func TestALeakedPacketIsSeenAfterTheDeadline(t *testing.T) {
	sink, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = sink.Close() }()
	if _, err := sink.WriteTo([]byte("leak"), sink.LocalAddr()); err != nil {
		t.Fatal(err)
	}
	if err := sink.SetReadDeadline(time.Unix(1, 0)); err != nil {
		t.Fatal(err)
	}
	wait.Succeeds(t, "the packet is read", func() error { _, err := readQueued(sink, make([]byte, 64)); return err })
}
