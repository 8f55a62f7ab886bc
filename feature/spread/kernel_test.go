package spread

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestPacketsAreSpread sends packets to a guest through a NIC with one queue, whose interrupt core 0 takes. It counts how many each core
// has processed.
func TestPacketsAreSpread(t *testing.T) {
	if runtime.NumCPU() < 2 {
		t.Skip("needs two cores")
	}
	n := newTestNode(t)
	arrived := n.listen()
	for _, c := range []struct {
		name   string
		mode   string
		busy   bool // core 0 has other work
		others bool // other cores get packets
		first  bool // core 0 gets some
	}{
		{"off", off, false, false, true},
		{"by hash", byHash, false, true, true},
		{"by load, core 0 is busy", byLoad, true, true, false},
		{"off again", off, false, false, true},
	} {
		n.steer(c.mode, c.busy)
		n.send(n.wire, 256)
		var first, all int
		wait.Reached(func() bool {
			for core, fd := range arrived {
				s, err := unix.GetsockoptTpacketStats(fd, unix.SOL_PACKET, unix.PACKET_STATISTICS)
				if err != nil {
					t.Fatal(err)
				}
				all += int(s.Packets)
				if core == 0 {
					first += int(s.Packets)
				}
			}
			return all >= 256*poll
		})
		if all != 256*poll || first > 0 != c.first || first < all != c.others {
			t.Errorf("%s: core 0 brought %d packets of %d", c.name, first, all)
		}
	}
}

// testNode is a node in a namespace. Its NIC, which has one receive queue, and a guest are on a bridge.
type testNode struct {
	*steerer
	t       testing.TB
	ns      nstest.NS
	wire    int // sends to the NIC
	nowhere int // sends to a NIC that is down
}

func newTestNode(t testing.TB) *testNode {
	t.Helper()
	n := &testNode{t: t, ns: nstest.New(t), steerer: newTestSteerer(t, sysfs(t.TempDir()), "card0")}
	for _, line := range []string{
		"link add br0 type bridge mcast_snooping 0 forward_delay 0", "link set br0 up",
		"link add card0 numrxqueues 1 type veth peer name wire0", "link set card0 master br0 up",
		"link add card1 type veth peer name wire1",
		// Frames that are larger are cut into packets before they are sent.
		"link set wire0 gso_max_size 1000 up", "link set wire1 gso_max_size 1000 up",
		"link add tap0 type veth peer name guest0 address 02:00:00:00:00:01", "link set tap0 master br0 up", "link set guest0 up",
	} {
		n.ns.IP(line)
	}
	// sysfs shows the interfaces of the namespace in which it is mounted.
	if err := n.ns.Do(func() error { return unix.Mount("sysfs", string(n.sys), "sysfs", 0, "") }); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Unmount(string(n.sys), unix.MNT_DETACH) })
	n.wire, n.nowhere = n.socket("wire0", 0), n.socket("wire1", 0)
	for _, fd := range []int{n.wire, n.nowhere} {
		if err := unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_VNET_HDR, 1); err != nil {
			t.Fatal(err)
		}
	}
	return n
}

// steer lets the steerer set the masks for a mode. busy says that core 0 has had other work for a while.
func (n *testNode) steer(mode string, busy bool) {
	n.t.Helper()
	n.cfg.Mode = mode
	n.meter = newMeter(n.t.TempDir())
	for ticks := range 10 {
		var stat strings.Builder
		for core := range runtime.NumCPU() {
			user, idle := 1, 1+100*ticks
			if busy && core == 0 {
				user, idle = idle, user
			}
			fmt.Fprintf(&stat, "cpu%d %d 0 0 %d 0 0 0 0 0 0\n", core, user, idle)
		}
		if err := os.WriteFile(n.meter.proc+"/stat", []byte(stat.String()), 0o600); err != nil {
			n.t.Fatal(err)
		}
		n.read()
	}
	n.steerer.steer()
	if wrong := n.Problem(time.Now()); wrong != "" {
		n.t.Fatalf("%s: %s", mode, wrong)
	}
}

// socket opens a socket for the frames of an interface.
func (n *testNode) socket(name string, protocol uint16) (fd int) {
	n.t.Helper()
	err := n.ns.Do(func() error {
		index, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		defer func() { _ = unix.Close(index) }()
		ifr, err := unix.NewIfreq(name)
		if err != nil {
			return err
		}
		if err := unix.IoctlIfreq(index, unix.SIOCGIFINDEX, ifr); err != nil {
			return err
		}
		if fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0); err != nil {
			return err
		}
		return unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: protocol, Ifindex: int(ifr.Uint32())})
	})
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { _ = unix.Close(fd) })
	return fd
}

// listen opens a socket for each core, which counts the packets that this core brings to the guest.
func (n *testNode) listen() (byCore []int) {
	n.t.Helper()
	const ip = unix.ETH_P_IP>>8 | unix.ETH_P_IP&0xff<<8
	for range runtime.NumCPU() {
		fd := n.socket("guest0", ip)
		if err := unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_FANOUT, unix.PACKET_FANOUT_CPU<<16|1); err != nil {
			n.t.Fatal(err)
		}
		byCore = append(byCore, fd)
	}
	return byCore
}

// poll is the number of packets that the NIC hands to the kernel at once, as drivers do.
const poll = 64

// send sends packets from core 0, in the given number of polls with a flow each. It returns the time that core 0 spent.
func (n *testNode) send(fd, polls int) time.Duration {
	n.t.Helper()
	var took time.Duration
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so that the thread ends with the goroutine
		var first unix.CPUSet
		first.Set(0)
		if err := unix.SchedSetaffinity(0, &first); err != nil {
			done <- err
			return
		}
		begin := threadTime()
		for i := range polls {
			if _, err := unix.Write(fd, segments(byte(i), byte(i>>8))); err != nil {
				done <- err
				return
			}
		}
		took = threadTime() - begin
		done <- nil
	}()
	if err := <-done; err != nil {
		n.t.Fatalf("send: %v", err)
	}
	return took
}

// threadTime returns the processor time of this thread, with the packets that the kernel processed meanwhile.
func threadTime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t) // can't fail for this clock
	return time.Duration(t.Nano())
}

// segments returns a TCP segment to the guest that the kernel cuts into the packets of a poll. The flow is in its source address.
func segments(flow ...byte) []byte {
	const payload = 20 // of each packet
	f := slices.Concat(
		// struct virtio_net_hdr: the kernel computes the checksums of TCP
		[]byte{1, unix.VIRTIO_NET_HDR_GSO_TCPV4, 54, 0, payload, 0, 34, 0, 16, 0},
		[]byte{2, 0, 0, 0, 0, 1, 2, 0, 0, 0, 0, 2, 8, 0},
		[]byte{0x45, 0, (40 + poll*payload) >> 8, (40 + poll*payload) & 0xff, 0, 0, 0, 0, 64, unix.IPPROTO_TCP, 0, 0, 10, 0},
		flow, []byte{10, 0, 0, 1},
		[]byte{0, 9, 0, 9, 0, 0, 0, 0, 0, 0, 0, 0, 5 << 4, 1 << 4, 0, 0, 0, 0, 0, 0},
		make([]byte, poll*payload))
	ip, sum := f[24:44], 0
	for i := 0; i < len(ip); i += 2 {
		sum += int(ip[i])<<8 | int(ip[i+1])
	}
	sum = ^(sum + sum>>16)
	ip[10], ip[11] = byte(sum>>8), byte(sum)
	return f
}
