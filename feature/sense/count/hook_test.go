package count

import (
	"bufio"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/testutil/wait"
)

// attachAndWait is an environment variable with the index of an interface. If it is set, this test binary counts packets there until it is
// killed.
const attachAndWait = "PALISADE_COUNT_ATTACH"

func TestMain(m *testing.M) {
	if index, err := strconv.Atoi(os.Getenv(attachAndWait)); err == nil {
		by, _ := strconv.Atoi(os.Args[1])
		meter, err := open(slog.New(slog.DiscardHandler), method(by), ebpf.NewCollection)
		if err == nil {
			err = meter.Attach(index, Tap)
		}
		fmt.Println("attached:", err)
		select {}
	}
	os.Exit(m.Run())
}

// tc returns what tc shows of an interface's qdiscs and filters.
func (n netNS) tc(name string) string {
	n.t.Helper()
	return n.run("", "tc", "qdisc", "show", "dev", name) + n.run("", "tc", "filter", "show", "dev", name, "ingress") +
		n.run("", "tc", "filter", "show", "dev", name, "egress")
}

func TestKilledProcessIsReplaced(t *testing.T) {
	eachHook(t, func(t *testing.T, by method) {
		n := newNode(t)
		clean := n.host.tc("tap0")
		cmd := exec.Command("nsenter", "--net="+n.host.path(), os.Args[0], strconv.Itoa(int(by)))
		cmd.Env = append(os.Environ(), fmt.Sprintf("%s=%d", attachAndWait, n.a.tap))
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		line, err := bufio.NewReader(out).ReadString('\n')
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if err != nil || line != "attached: <nil>\n" {
			t.Fatal(line, err)
		}
		left := n.host.tc("tap0")
		if by == byTC && strings.Count(left, filterName) != 2 {
			t.Fatalf("a killed process should leave two tc filters:\n%s", left)
		}

		m := n.host.openBy(by)
		m.attach(n.a.tap)
		m.attach(n.a.tap) // a second call is not an error
		if now := n.host.tc("tap0"); by == byTC && (strings.Count(now, filterName) != 2 || now == left) {
			t.Errorf("before:\n%s\nnow:\n%s", left, now)
		}
		n.a.send(frame(unix.ETH_P_IP, ip4(unix.IPPROTO_UDP, 0, udp(0))))
		n.b.wait(1)
		if c := m.read()[n.a.tap]; c.Out.UDP != 1 {
			t.Errorf("after one packet: %+v", c)
		}
		m.close()
		if now := n.host.tc("tap0"); now != clean {
			t.Errorf("left after Close:\n%s\nbefore there was:\n%s", now, clean)
		}
		if programs := n.host.run("", "ip", "-details", "link", "show", "tap0"); strings.Contains(programs, "prog") {
			t.Errorf("left after Close:\n%s", programs)
		}
	})
}

// TestFiltersOfOthers checks that a tc filter of another program still works after ours, and stays when ours is removed.
func TestFiltersOfOthers(t *testing.T) { eachHook(t, testFiltersOfOthers) }

func testFiltersOfOthers(t *testing.T, by method) {
	n := newNode(t)
	const dropped = 2 // TC_ACT_SHOT
	drop, err := ebpf.NewProgram(&ebpf.ProgramSpec{
		Name: "drop", Type: ebpf.SchedCLS, License: "GPL", Instructions: asm.Instructions{asm.Mov.Imm(asm.R0, dropped), asm.Return()},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = drop.Close() }()
	n.host.run("", "tc", "qdisc", "add", "dev", "tap0", "clsact")
	n.host.do(func() error {
		return netlink.FilterAdd(&netlink.BpfFilter{
			FilterAttrs: netlink.FilterAttrs{LinkIndex: n.a.tap, Parent: netlink.HANDLE_MIN_INGRESS, Handle: 1, Priority: 50,
				Protocol: unix.ETH_P_ALL},
			Fd: drop.FD(), Name: "other", DirectAction: true,
		})
	})
	clean := n.host.tc("tap0")
	m := n.host.openBy(by)
	m.attach(n.a.tap, n.b.tap)
	const packets = 10
	for range packets {
		n.a.send(frame(unix.ETH_P_IP, ip4(unix.IPPROTO_UDP, 0, udp(0))))
	}
	wait.Until(t, "all are counted", func() bool { return m.read()[n.a.tap].Out.UDP == packets })
	if c := m.read()[n.b.tap]; c.In.Packets != 0 {
		t.Errorf("the other filter drops all, but some went on: %+v", c)
	}
	m.detach(n.a.tap)
	if now := n.host.tc("tap0"); now != clean {
		t.Errorf("left after Detach:\n%s\nbefore there was:\n%s", now, clean)
	}
}

// TestQdiscs checks that Detach keeps a qdisc that existed before, and one of ours that has filters of other programs.
func TestQdiscs(t *testing.T) {
	n := newNode(t)
	m := n.host.openBy(byTC)

	n.host.run("", "tc", "qdisc", "add", "dev", "tap0", "clsact")
	clean := n.host.tc("tap0")
	m.attach(n.a.tap)
	m.detach(n.a.tap)
	if n.host.tc("tap0") != clean {
		t.Error("the empty clsact qdisc of others is gone")
	}

	m.attach(n.b.tap)
	n.host.run("", "tc", "filter", "add", "dev", "tap1", "egress", "prio", "1", "protocol", "ip", "bpf", "da",
		"bytecode", "1,6 0 0 4294967295")
	m.detach(n.b.tap)
	if now := n.host.tc("tap1"); !strings.Contains(now, "clsact") || !strings.Contains(now, "pref 1 ") || strings.Contains(now, filterName) {
		t.Errorf("only our filters should be gone:\n%s", now)
	}

	// In the qdisc "ingress", a filter for packets to the guest would see those from it.
	n.host.run("", "tc", "qdisc", "del", "dev", "tap0", "clsact")
	n.host.run("", "tc", "qdisc", "add", "dev", "tap0", "ingress")
	clean = n.host.tc("tap0")
	n.host.do(func() error {
		if err := m.Attach(n.a.tap, Tap); err == nil || !strings.Contains(err.Error(), "ingress") {
			t.Errorf("attached beside an ingress qdisc: %v", err)
		}
		return nil
	})
	if now := n.host.tc("tap0"); now != clean {
		t.Errorf("before:\n%s\nnow:\n%s", clean, now)
	}
	if c := m.read(); len(c) != 0 {
		t.Errorf("nothing is attached: %v", c)
	}
}

func TestInterfaceEnds(t *testing.T) {
	eachHook(t, func(t *testing.T, by method) {
		n := newNode(t)
		m := n.host.openBy(by)
		m.attach(n.a.tap, n.b.tap)
		n.host.run("", "ip", "link", "del", "tap0")
		if c := m.read(); len(c) != 2 {
			t.Errorf("the last counts stay until Detach: %v", c)
		}
		lo := n.host.index("lo")
		n.host.do(func() error {
			if m.Attach(n.a.tap, Tap) == nil {
				t.Error("attached to an interface that is gone")
			}
			if m.Attach(lo, Tap) == nil {
				t.Error("attached to an interface without Ethernet frames")
			}
			return nil
		})
		m.detach(n.a.tap)
		m.detach(n.a.tap) // a second call is not an error
		if c := m.read(); len(c) != 1 {
			t.Errorf("one is attached: %v", c)
		}
	})
}

// TestProgramsAreKept removes the qdisc or the filter that counts the packets from the guest. Keep must attach it again.
func TestProgramsAreKept(t *testing.T) {
	for _, lost := range []string{"qdisc del dev tap0 clsact", "filter del dev tap0 ingress"} {
		n := newNode(t)
		m := n.host.openBy(byTC)
		m.attach(n.a.tap)
		passed := uint64(0)
		send := func() uint64 {
			t.Helper()
			n.a.send(frame(unix.ETH_P_IP, ip4(unix.IPPROTO_UDP, 0, udp(0))))
			n.b.wait(1)
			passed++
			counted := m.read()[n.a.tap].Out.Packets
			n.host.do(func() error { return m.Keep(n.a.tap, 0, passed) })
			return counted
		}
		if got := send(); got != 1 {
			t.Fatalf("%d packets are counted, want 1", got)
		}
		n.host.run("", "tc", strings.Fields(lost)...)
		if got := send(); got != 1 {
			t.Fatalf("after tc %s, %d packets are counted", lost, got-1)
		}
		if got := send(); got != 2 {
			t.Errorf("after tc %s and Keep, %d packets are counted, want 1", lost, got-1)
		}
	}
}

// TestManyInterfaces checks that each interface has its own counters, and that a new interface does not inherit those of a deleted one.
func TestManyInterfaces(t *testing.T) { eachHook(t, testManyInterfaces) }

func testManyInterfaces(t *testing.T, by method) {
	n := newNode(t)
	m := n.host.openBy(by)
	for range 3 {
		m.attach(n.a.tap, n.b.tap)
		n.a.send(frame(unix.ETH_P_IP, ip4(unix.IPPROTO_UDP, 0, udp(0))))
		n.b.wait(1)
		c := m.read()
		want := Direction{Packets: 1, Bytes: 42, DatagramBytes: 42, UDP: 1, Remotes: 1}
		if c[n.a.tap] != (Counts{Out: want}) || c[n.b.tap] != (Counts{In: want}) {
			t.Errorf("after one packet: %+v", c)
		}
		m.detach(n.a.tap)
		m.detach(n.b.tap)
	}
}

// TestSamePlace checks two interfaces whose indexes map to the same place in the table, also after one of them is deleted.
func TestSamePlace(t *testing.T) {
	n := newNode(t)
	m := n.host.open()
	other := n.a.tap + int(m.memory.near.Size()/8)
	n.host.run(fmt.Sprintf("link add other index %d type veth peer name peer\n", other), "ip", "-batch", "-")
	m.attach(n.a.tap, other)
	send := func(total uint64) {
		t.Helper()
		n.a.send(frame(unix.ETH_P_IP, ip4(unix.IPPROTO_UDP, 0, udp(0))))
		n.b.wait(1)
		if c := m.read(); c[n.a.tap].Out.UDP != total || c[other] != (Counts{}) {
			t.Errorf("after %d packets: %+v", total, c)
		}
	}
	send(1)
	m.detach(other)
	send(2)
	m.attach(n.a.tap, other)
	send(3)
	m.detach(n.a.tap)
	if c := m.read(); len(c) != 1 || c[other] != (Counts{}) {
		t.Errorf("only the other is attached: %+v", c)
	}
}

// TestCapabilities checks that CAP_BPF and CAP_NET_ADMIN are enough to count packets without sockets, and that the error names a
// missing capability.
func TestCapabilities(t *testing.T) {
	n := newNode(t)
	for _, c := range []struct {
		name string
		caps uint64
		by   method
		want string // in the error
	}{
		{"CAP_BPF and CAP_NET_ADMIN", 1<<unix.CAP_BPF | 1<<unix.CAP_NET_ADMIN, chooseMethod(true), ""},
		{"CAP_BPF and CAP_NET_ADMIN, by tc", 1<<unix.CAP_BPF | 1<<unix.CAP_NET_ADMIN, byTC, ""},
		{"CAP_BPF and CAP_NET_ADMIN, by a socket", 1<<unix.CAP_BPF | 1<<unix.CAP_NET_ADMIN, bySocket, "CAP_NET_RAW"},
		{"CAP_NET_ADMIN", 1 << unix.CAP_NET_ADMIN, chooseMethod(true), "CAP_BPF"},
	} {
		n.host.do(func() error {
			if err := limitCapabilities(c.caps); err != nil {
				return err
			}
			m, err := open(slog.New(slog.DiscardHandler), c.by, ebpf.NewCollection)
			if err == nil {
				err = errors.Join(m.Attach(n.a.tap, Tap), m.Close())
			}
			if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("with %s: %v", c.name, err)
			}
			return nil
		})
	}
}
