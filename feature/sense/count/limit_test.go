package count

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// limiter has the arguments of the tc commands by which a program limits the bandwidth of tap0. set has a placeholder for kB/s.
type limiter struct{ name, set, remove string }

func limiters() []limiter {
	if !nstest.InDebian() { // the kernels of many test machines lack sfq, fw, basic and police
		return []limiter{{"tc", `qdisc add dev tap0 root handle 1: htb default 1
class add dev tap0 parent 1: classid 1:1 htb rate %[1]dkbps
qdisc add dev tap0 ingress
`, "qdisc del dev tap0 root\nqdisc del dev tap0 ingress\n"}}
	}
	return []limiter{{"libvirt", `qdisc add dev tap0 root handle 1: htb default 1
class add dev tap0 parent 1: classid 1:1 htb rate %[1]dkbps quantum 1
qdisc add dev tap0 parent 1:1 handle 2: sfq perturb 10
filter add dev tap0 parent 1:0 protocol all prio 1 handle 1 fw flowid 1
qdisc add dev tap0 ingress
filter add dev tap0 parent ffff: protocol all u32 match u32 0 0 police rate %[1]dkbps burst %[1]dkb mtu 64kb drop flowid :1
`, "qdisc del dev tap0 root\nqdisc del dev tap0 ingress\n"}, {"Proxmox VE", `qdisc add dev tap0 root handle 1: htb default 1
class add dev tap0 parent 1: classid 1:1 htb rate %[1]d000bps burst 1048576b
qdisc add dev tap0 handle ffff: ingress
filter add dev tap0 parent ffff: prio 50 basic police rate %[1]d000bps burst 1048576b mtu 64kb drop
`, "class del dev tap0 parent 1: classid 1:1\nqdisc del dev tap0 ingress\nqdisc del dev tap0 root\n"}}
}

// flood sends mail, a scan, a SYN flood and a UDP flood from guest a and to it. Each packet must count once. Each call needs a new round.
func (n *node) flood(m meter, round int, when string) {
	n.host.t.Helper()
	const each, datagrams = 100, 1000
	want := Direction{Packets: 3*each + datagrams, Bytes: 3*each*54 + datagrams*1442, TCPNew: 3 * each, Unanswered: 3 * each,
		MailNew: each, Targets: 2*each + 1, UDP: datagrams}
	m.memory.period = anew(round)
	before := m.read()[n.a.tap]
	sent := uint64(0)
	counted := func() (in, out Direction) {
		now, err := m.ReadWithin()
		if err != nil {
			n.host.t.Fatal(err)
		}
		in, out = since(now[n.a.tap].In, before.In), since(now[n.a.tap].Out, before.Out)
		in.Remotes, out.Remotes = 0, 0 // estimates
		return in, out
	}
	send := func(f []byte) {
		n.a.send(f)
		n.b.send(join(f[6:12], f[:6], f[12:]))
		if sent++; sent%each == 0 { // the kernel drops packets when more than 1,000 wait for a CPU
			wait.Until(n.host.t, when+": all are counted", func() bool { in, out := counted(); return min(in.Packets, out.Packets) >= sent })
		}
	}
	request := func(from, to int) []byte { return frame(unix.ETH_P_IP, ip4(unix.IPPROTO_TCP, 0, tcp(from, to, syn))) }
	for i := range each {
		mail := request(1024, 25)
		mail[28], mail[32] = byte(i), byte(i) // another server each time, in both directions
		send(mail)
		send(request(1024, 5000+i))
	}
	for i := range each {
		send(request(2000+i, 80))
	}
	for range datagrams {
		send(frame(unix.ETH_P_IP, ip4(unix.IPPROTO_UDP, 0, udp(1400))))
	}
	if in, out := counted(); in != want || out != want {
		n.host.t.Errorf("%s:\nin   %+v\nout  %+v\nwant %+v", when, in, out, want)
	}
}

// TestFloodsBesideLimits checks that bandwidth limits can be set, changed and removed, and that floods count in full although the limits
// drop packets. Incidents begin by these counts.
func TestFloodsBesideLimits(t *testing.T) {
	eachHook(t, func(t *testing.T, by method) {
		if by == byTC {
			t.Skip("the qdisc of tc filters is in the way of limits")
		}
		n := newNode(t)
		n.host.run("", "ip", "link", "set", "tap0", "txqueuelen", "10")
		// Packets that wait in a qdisc use up the send buffer of their socket.
		if err := unix.SetsockoptInt(n.b.socket, unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, 16<<20); err != nil {
			t.Fatal(err)
		}
		m := n.host.openBy(by)
		m.attach(n.a.tap)
		round := 0
		for _, l := range limiters() {
			for _, commands := range []string{fmt.Sprintf(l.set, 4), l.remove + fmt.Sprintf(l.set, 5)} {
				n.host.run(commands, "tc", "-batch", "-")
				n.host.asAgent(func() error { return m.Keep(n.a.tap, 0, 0) })
				round++
				n.flood(m, round, "with a limit of "+l.name)
				if s := n.host.run("", "tc", "-s", "qdisc", "show", "dev", "tap0", "root"); !regexp.MustCompile(`dropped [1-9]`).MatchString(s) {
					t.Errorf("the limit of %s has dropped nothing:\n%s", l.name, s)
				}
			}
			m.detach(n.a.tap)
			if left := n.host.run("", "tc", "filter", "show", "dev", "tap0"); strings.Contains(left, "bpf") {
				t.Errorf("left after Detach:\n%s", left)
			}
			m.attach(n.a.tap)
			n.host.run(l.remove, "tc", "-batch", "-")
			round++
			n.flood(m, round, "after the limit of "+l.name)
		}
	})
}

// TestALeftoverLimitFilterIsReplaced: the filter of a killed agent would mark packets as counted, and so hide them from the new socket.
func TestALeftoverLimitFilterIsReplaced(t *testing.T) {
	n := newNode(t)
	n.host.run(fmt.Sprintf(limiters()[0].set, 1000), "tc", "-batch", "-")
	n.host.openBy(bySocket).attach(n.a.tap)
	m := n.host.openBy(bySocket)
	m.attach(n.a.tap)
	f := frame(unix.ETH_P_IP, ip4(unix.IPPROTO_UDP, 0, udp(0)))
	n.b.send(join(f[6:12], f[:6], f[12:]))
	n.a.wait(1)
	if c := m.read()[n.a.tap]; c.In.UDP != 1 {
		t.Errorf("after one packet: %+v", c)
	}
}

// TestAnInterfaceReturns checks that counting goes on after an interface was down, and after it was in another namespace.
func TestAnInterfaceReturns(t *testing.T) {
	n := newNode(t)
	m := n.host.openBy(bySocket)
	counts := func(what string) {
		t.Helper()
		before := m.read()[n.a.tap].Out.UDP
		n.host.run("", "ip", "link", "set", "tap0", "up")
		wait.Until(t, what, func() bool {
			_, _ = unix.Write(n.a.socket, frame(unix.ETH_P_IP, ip4(unix.IPPROTO_UDP, 0, udp(0)))) // fails until the link has a carrier
			return m.read()[n.a.tap].Out.UDP > before
		})
	}
	n.host.run("", "ip", "link", "set", "tap0", "down")
	m.attach(n.a.tap)
	counts("packets count on an interface that was down")
	away := newNetNS(t)
	n.host.run("", "ip", "link", "set", "tap0", "netns", away.path())
	away.run("", "ip", "link", "set", "tap0", "netns", n.host.path())
	m.attach(n.a.tap)
	counts("packets count on an interface that was away")
}
