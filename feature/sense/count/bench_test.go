package count

import (
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/testutil/wait"
)

// BenchmarkPacket shows what counting adds to a packet on its way into a guest. The packets to the ports of one bridge are counted, those
// of another bridge are not. The bridges take turns, so that other work of the machine slows down both.
func BenchmarkPacket(b *testing.B) {
	for _, kind := range []counted{
		{"udp", byTCX, frame(unix.ETH_P_IP, ip4(unix.IPPROTO_UDP, 0, udp(18))), false, 40503},
		{"one-source", byTCX, frame(unix.ETH_P_IP, ip4(unix.IPPROTO_UDP, 0, udp(18))), false, 0},
		{"empty", byTCX, frame(unix.ETH_P_IP, ip4(unix.IPPROTO_UDP, 0, udp(18))), true, 40503},
		{"syn", byTCX, frame(unix.ETH_P_IP, ip4(unix.IPPROTO_TCP, 0, tcp(1024, 25, syn))), false, 40503},
		{"ack", byTCX, frame(unix.ETH_P_IP, ip4(unix.IPPROTO_TCP, 0, tcp(1024, 80, ack))), false, 40503},
		{"udp-socket", bySocket, frame(unix.ETH_P_IP, ip4(unix.IPPROTO_UDP, 0, udp(18))), false, 40503},
		{"udp-tc", byTC, frame(unix.ETH_P_IP, ip4(unix.IPPROTO_UDP, 0, udp(18))), false, 40503},
	} {
		for _, interfaces := range []int{1, 1000} {
			b.Run(fmt.Sprintf("%s/interfaces=%d", kind.name, interfaces), func(b *testing.B) {
				benchmarkPacket(b, interfaces, &kind)
			})
		}
	}
}

// counted says which packets are sent, and how they are counted.
type counted struct {
	name   string
	by     method
	frame  []byte
	empty  bool   // the program does nothing, which shows how long the kernel takes to call it
	source uint16 // is added to the source address for each further packet; an odd number leads to all 65,536 addresses
}

func benchmarkPacket(b *testing.B, interfaces int, kind *counted) {
	host := newNetNS(b)
	m := host.openBy(kind.by)
	if kind.empty {
		// TC_ACT_UNSPEC
		p, err := ebpf.NewProgram(&ebpf.ProgramSpec{Type: ebpf.SchedCLS, Instructions: asm.Instructions{asm.Mov.Imm(asm.R0, -1), asm.Return()}})
		if err != nil {
			b.Fatal(err)
		}
		defer func() { _ = p.Close() }()
		m.kernel.Programs["from_guest"], m.kernel.Programs["to_guest"] = p, p
	}
	plain, counted := newBridge(b, host, "plain", interfaces, kind.frame), newBridge(b, host, "counted", interfaces, kind.frame)
	plain.next, counted.next = kind.source, kind.source
	m.attach(counted.ports...)
	for _, port := range counted.ports { // so that the broadcasts take the same path as frames to a NIC's own address
		if err := m.SetMAC(port, [6]byte(counted.frames[0])); err != nil {
			b.Fatal(err)
		}
	}
	var without, with []float64
	for b.Loop() {
		without, with = append(without, plain.send()), append(with, counted.send())
	}
	for _, c := range m.read() {
		if want := len(with) * burst / interfaces; int(c.In.Packets) != want && !kind.empty {
			b.Fatalf("counted %d packets of %d", c.In.Packets, want)
		}
	}
	b.ReportMetric(0, "ns/op") // an op is two bursts
	b.ReportMetric(undisturbed(without), "ns/packet-plain")
	b.ReportMetric(undisturbed(with), "ns/packet-counted")
	b.ReportMetric(undisturbed(with)-undisturbed(without), "ns/packet-cost")
}

// BenchmarkRead reads the counts of all interfaces after each of them has passed packets.
func BenchmarkRead(b *testing.B) {
	for _, interfaces := range []int{1, 500} {
		b.Run(fmt.Sprintf("interfaces=%d", interfaces), func(b *testing.B) {
			host := newNetNS(b)
			m := host.open()
			guests := newBridge(b, host, "guests", interfaces, frame(unix.ETH_P_IP, ip4(unix.IPPROTO_UDP, 0, udp(18))))
			m.attach(guests.ports...)
			for b.Loop() {
				b.StopTimer()
				guests.send()
				b.StartTimer()
				if c := m.read(); len(c) != interfaces {
					b.Fatal(len(c))
				}
			}
		})
	}
}

// bridge sends bursts of packets to its ports. The ports are interfaces that drop what they are to send (ifb), so that little else is
// measured. One system call sends a whole burst, because a driver handles many packets at a time, too: between two calls, the CPU's caches
// lose much of what a packet needs.
type bridge struct {
	b        *testing.B
	ports    []int
	socket   int
	frames   [][]byte // broadcasts, which go to each port
	messages []message
	address  uint16 // the end of the last source address
	next     uint16 // is added to address for the next packet
}

const burst = 1000 // packets, over all ports

// message is the kernel's struct mmsghdr.
type message struct {
	header unix.Msghdr
	length uint32
}

func newBridge(b *testing.B, host netNS, name string, ports int, f []byte) *bridge {
	b.Helper()
	var batch strings.Builder
	fmt.Fprintf(&batch, "link add %[1]s type bridge mcast_snooping 0\nlink set %[1]s up\n", name)
	for i := range ports {
		fmt.Fprintf(&batch, "link add %[1]s%[2]d type ifb\nlink set %[1]s%[2]d master %[1]s up\n", name, i)
	}
	host.run(batch.String(), "ip", "-batch", "-")
	wait.Until(b, "all ports forward", func() bool {
		return strings.Count(host.run("", "bridge", "link"), "master "+name+" state forwarding") == ports
	})
	s := &bridge{b: b, messages: make([]message, burst/ports)}
	host.do(func() error {
		all, err := net.Interfaces()
		if err != nil {
			return err
		}
		index := 0
		for _, i := range all {
			if i.Name == name {
				index = i.Index
			} else if strings.HasPrefix(i.Name, name) {
				s.ports = append(s.ports, i.Index)
			}
		}
		if s.socket, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0); err != nil {
			return err
		}
		return unix.Bind(s.socket, &unix.SockaddrLinklayer{Ifindex: index})
	})
	b.Cleanup(func() { _ = unix.Close(s.socket) })
	for i := range s.messages {
		f := join([]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}, f[6:])
		s.frames = append(s.frames, f)
		data := &unix.Iovec{Base: &f[0]}
		data.SetLen(len(f))
		s.messages[i].header.Iov = data
		s.messages[i].header.SetIovlen(1)
	}
	return s
}

// send returns the nanoseconds that a packet to a port took.
func (s *bridge) send() float64 {
	for _, f := range s.frames {
		s.address += s.next
		binary.BigEndian.PutUint16(f[28:], s.address)
	}
	begin := time.Now()
	n, _, errno := unix.Syscall6(unix.SYS_SENDMMSG, uintptr(s.socket), uintptr(unsafe.Pointer(&s.messages[0])),
		uintptr(len(s.messages)), 0, 0, 0)
	took := time.Since(begin)
	if errno != 0 || int(n) != len(s.messages) {
		s.b.Fatalf("sent %d packets: %v", n, errno)
	}
	return float64(took) / burst
}

// undisturbed returns the time within which the quickest tenth of the bursts ended. The others are disturbed by other work of the machine.
func undisturbed(v []float64) float64 {
	slices.Sort(v)
	return v[len(v)/10]
}
