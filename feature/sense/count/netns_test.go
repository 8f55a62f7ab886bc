package count

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/linux/namespace"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// netNS is a network namespace that lives as long as its descriptor.
type netNS struct {
	t  testing.TB
	fd int
}

func newNetNS(t testing.TB) netNS {
	t.Helper()
	n := netNS{t, nstest.Unnamed(t)}
	// Without IPv6 addresses, the kernel sends no packets of its own, which would be counted, too.
	n.run("", "sysctl", "-qw", "net.ipv6.conf.all.disable_ipv6=1", "net.ipv6.conf.default.disable_ipv6=1")
	return n
}

// do runs a function on a thread in the namespace; sockets that it opens belong there.
func (n netNS) do(f func() error) {
	n.t.Helper()
	if err := namespace.Do(n.fd, f); err != nil {
		n.t.Fatal(err)
	}
}

func (n netNS) path() string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), n.fd) }

// run runs a command in the namespace and returns what it printed.
func (n netNS) run(input, name string, args ...string) string {
	n.t.Helper()
	cmd := exec.Command("nsenter", append([]string{"--net=" + n.path(), name}, args...)...)
	cmd.Stdin = strings.NewReader(input)
	out, err := nstest.Output(cmd)
	if err != nil {
		n.t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return out
}

func (n netNS) index(name string) (index int) {
	n.t.Helper()
	n.do(func() error {
		i, err := net.InterfaceByName(name)
		if err == nil {
			index = i.Index
		}
		return err
	})
	return index
}

// meter calls a Meter's methods in the namespace of its interfaces.
type meter struct {
	*Meter
	host netNS
}

// limitCapabilities leaves the calling thread with only the capabilities whose bits are set.
func limitCapabilities(caps uint64) error {
	data := [2]unix.CapUserData{
		{Effective: uint32(caps), Permitted: uint32(caps)},
		{Effective: uint32(caps >> 32), Permitted: uint32(caps >> 32)},
	}
	return unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &data[0])
}

func (n netNS) open() meter {
	n.t.Helper()
	return n.openBy(chooseMethod(false))
}

func (n netNS) openBy(by method) meter {
	n.t.Helper()
	return n.openWith(by, ebpf.NewCollection)
}

// asAgent is like do, with the capabilities of the packaged agent.
func (n netNS) asAgent(f func() error) {
	n.t.Helper()
	n.do(func() error {
		if err := limitCapabilities(1<<unix.CAP_BPF | 1<<unix.CAP_NET_ADMIN | 1<<unix.CAP_NET_RAW); err != nil {
			return err
		}
		return f()
	})
}

// openWith loads the programs with the capabilities of the packaged agent. Without CAP_PERFMON, the kernel adds barriers against
// speculation to them, so they are slower than those of root.
func (n netNS) openWith(by method, create creator) meter {
	n.t.Helper()
	m := meter{host: n}
	n.asAgent(func() (err error) {
		m.Meter, err = open(slog.New(slog.NewTextHandler(n.t.Output(), nil)), by, create)
		return err
	})
	n.t.Cleanup(m.close)
	return m
}

func (m meter) attach(indexes ...int) {
	m.host.t.Helper()
	for _, i := range indexes {
		m.host.asAgent(func() error { return m.Attach(i, Tap) })
	}
}

func (m meter) detach(index int) {
	m.host.t.Helper()
	m.host.asAgent(func() error { return m.Detach(index) })
}

func (m meter) close() {
	m.host.t.Helper()
	m.host.asAgent(m.Close)
}

func (m meter) read() map[int]Counts {
	m.host.t.Helper()
	latest, err := m.Read()
	if err != nil {
		m.host.t.Fatal(err)
	}
	out := make(map[int]Counts, len(latest))
	for key, c := range latest { // the next reading changes what they point to
		out[key] = *c
	}
	return out
}

// eachHook runs a test with each of the ways to attach the programs.
func eachHook(t *testing.T, test func(t *testing.T, by method)) {
	if !nstest.InDebian() { // its kernel has no TCX, and each load of the programs takes seconds there
		t.Run("TCX", func(t *testing.T) { test(t, chooseMethod(true)) }) // tc filters before Linux 6.6
		t.Run("tc", func(t *testing.T) { test(t, byTC) })
	}
	t.Run("socket", func(t *testing.T) { test(t, bySocket) })
}

// node is a host with a bridge and two guests, a and b.
type node struct {
	host netNS
	a, b guest
}

type guest struct {
	netNS
	tap    int // index of its interface on the host
	socket int // for raw frames on its own interface
}

func newNode(t testing.TB) *node {
	t.Helper()
	n := &node{host: newNetNS(t)}
	// Where br_netfilter is loaded, it would drop frames whose IP headers are wrong. -e: where it is not, there is no such setting.
	n.host.run("", "sysctl", "-qew", "net.bridge.bridge-nf-call-iptables=0", "net.bridge.bridge-nf-call-ip6tables=0")
	n.host.run("link add br0 type bridge mcast_snooping 0\nlink set br0 up\n", "ip", "-batch", "-")
	n.a, n.b = n.plug("tap0", "02:00:00:00:00:0a"), n.plug("tap1", "02:00:00:00:00:0b")
	// The ports of the bridge begin to forward a while after they are up.
	wait.Until(t, "the bridge forwards", func() bool {
		n.a.send([]byte("\xff\xff\xff\xff\xff\xff\x02\x00\x00\x00\x00\x0a\x88\xb5hello"))
		frames, _ := n.b.received()
		return frames > 0
	})
	return n
}

func (n *node) plug(tap, mac string) guest {
	g := guest{netNS: newNetNS(n.host.t)}
	n.host.run(fmt.Sprintf("link add %[1]s type veth peer name eth0 address %[2]s netns %[3]s\nlink set %[1]s master br0 up\n", tap, mac,
		g.path()), "ip", "-batch", "-")
	g.run("link set lo up\nlink set eth0 up\n", "ip", "-batch", "-")
	g.tap = n.host.index(tap)
	g.open("eth0")
	return g
}

// open opens the socket on an interface of the guest.
func (g *guest) open(name string) {
	g.t.Helper()
	index := g.index(name)
	g.do(func() (err error) {
		g.socket, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
		if err != nil {
			return err
		}
		return errors.Join(
			unix.SetsockoptInt(g.socket, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 64<<20),
			unix.Bind(g.socket, &unix.SockaddrLinklayer{Protocol: unix.ETH_P_ALL << 8, Ifindex: index}))
	})
	g.t.Cleanup(func() { _ = unix.Close(g.socket) })
}

// send sends a frame out of the guest.
func (g guest) send(frame []byte) {
	g.t.Helper()
	_, err := unix.Write(g.socket, frame)
	for errors.Is(err, unix.EAGAIN) { // many frames are still under way
		if _, err := unix.Poll([]unix.PollFd{{Fd: int32(g.socket), Events: unix.POLLOUT}}, 10_000); err != nil && !errors.Is(err, unix.EINTR) {
			g.t.Fatal(err)
		}
		_, err = unix.Write(g.socket, frame)
	}
	if err != nil {
		g.t.Fatalf("send %x: %v", frame, err)
	}
}

// received returns how many frames have come to the guest since the last call, and their bytes.
func (g guest) received() (frames, bytes uint64) {
	g.t.Helper()
	b := make([]byte, 1)
	for {
		n, from, err := unix.Recvfrom(g.socket, b, unix.MSG_TRUNC)
		if errors.Is(err, unix.EAGAIN) {
			return frames, bytes
		}
		if err != nil {
			g.t.Fatal(err)
		}
		if from.(*unix.SockaddrLinklayer).Pkttype != unix.PACKET_OUTGOING {
			frames++
			bytes += uint64(n)
		}
	}
}

// wait waits until that many frames have come to the guest since the last call, and returns how many have.
func (g guest) wait(least uint64) (frames uint64) {
	g.t.Helper()
	wait.Until(g.t, fmt.Sprintf("%d frames arrived", least), func() bool {
		more, _ := g.received()
		frames += more
		return frames >= least
	})
	return frames
}
