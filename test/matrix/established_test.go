package matrix_test

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// stream is a TCP connection over which both ends send. It counts the bytes that arrive.
type stream struct {
	cell
	v6      bool
	subject *end
	sides   [2]net.Conn // of the guest, and of its peer
	got     [2]atomic.Int64
	sent    [2]int64
}

func (s *stream) String() string {
	return fmt.Sprintf("%s, with %s, IPv6 %t", s.topology.name, s.role, s.v6)
}

// connect opens a stream on each path, once for the blocked guests and once for those without a block.
func connect(t *testing.T, b *bed) (blocked, free []*stream) {
	t.Helper()
	for _, p := range b.topologies {
		for _, r := range roles() {
			if p.peer(p.blocked, r) == nil {
				continue // there is no such path
			}
			for _, v6 := range []bool{false, true} {
				blocked = append(blocked, newStream(t, cell{topology: p, role: r}, p.blocked, v6))
				free = append(free, newStream(t, cell{topology: p, role: r}, p.free, v6))
			}
		}
	}
	return blocked, free
}

// animate gives guests an IP stack whose frames the test reads and writes by itself, as QEMU does.
func (b *bed) animate() {
	b.t.Helper()
	for _, p := range b.topologies {
		if !p.device {
			continue
		}
		// The host outside leaves checksums to its NIC, and nothing would complete them here.
		p.others[outside].ns.ip("addr flush dev " + p.others[outside].dev)
		ends := []*end{p.blocked, p.free, p.others[near], p.others[far], p.others[outside]}
		for _, e := range ends {
			b.animateOne(e)
		}
		if host := p.nodeAt[p.blocked]; host != nil {
			ends = append(ends, host)
		}
		b.neighbours(ends...)
	}
}

func (b *bed) animateOne(e *end) {
	b.t.Helper()
	inner := &end{ns: newNetNS(b.t), tap: "eth0", packets: newReceiver()}
	inner.ns.sysctl("net.ipv6.conf.default.accept_dad=0", "net.ipv6.conf.default.router_solicitations=0")
	b.openTap(inner, "/dev/net/tun")
	inner.ns.ip("link set eth0 address "+text(e.mac)+" up", fmt.Sprintf("addr add %s/24 dev eth0", e.v4),
		fmt.Sprintf("addr add %s/64 dev eth0 nodad", e.v6))
	open := func(fd int) *os.File {
		own, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
		if err != nil {
			b.t.Fatal(err)
		}
		return os.NewFile(uintptr(own), e.name)
	}
	host, guest := open(e.send), open(inner.send)
	var group sync.WaitGroup
	pass := func(from, to *os.File) {
		for frame := make([]byte, 1<<16); ; {
			n, err := from.Read(frame)
			if err != nil {
				return
			}
			_, _ = to.Write(frame[:n]) // TCP repeats lost frames
		}
	}
	group.Go(func() { pass(host, guest) })
	group.Go(func() { pass(guest, host) })
	b.t.Cleanup(func() { _, _ = host.Close(), guest.Close(); group.Wait() })
	e.ns, e.dev = inner.ns, "eth0"
}

func newStream(t *testing.T, c cell, subject *end, v6 bool) *stream {
	t.Helper()
	s := &stream{cell: c, v6: v6, subject: subject}
	other := c.topology.peer(subject, c.role)
	at := other.v4
	if v6 {
		at = other.v6
	}
	var l net.Listener
	other.ns.do(func() (err error) {
		l, err = (&net.ListenConfig{}).Listen(t.Context(), "tcp", netip.AddrPortFrom(at, 0).String())
		return err
	})
	defer l.Close()
	subject.ns.do(func() (err error) {
		s.sides[0], err = (&net.Dialer{Timeout: 20 * time.Second}).DialContext(t.Context(), "tcp", l.Addr().String())
		return err
	})
	var err error
	if s.sides[1], err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{}, 2)
	for i, side := range s.sides {
		go func() {
			_, _ = io.Copy(counter{&s.got[i]}, side)
			done <- struct{}{}
		}()
	}
	t.Cleanup(func() {
		for _, side := range s.sides {
			_ = side.Close()
		}
		<-done
		<-done
	})
	return s
}

type counter struct{ n *atomic.Int64 }

func (c counter) Write(b []byte) (int, error) {
	c.n.Add(int64(len(b)))
	return len(b), nil
}

func say(t *testing.T, streams []*stream) {
	t.Helper()
	for _, s := range streams {
		for i, side := range s.sides {
			n, err := side.Write(make([]byte, 100))
			if err != nil {
				t.Fatalf("%v: %v", s, err)
			}
			s.sent[i] += int64(n)
		}
	}
}

// heard waits until all sent bytes have arrived.
func heard(t *testing.T, what string, streams []*stream) {
	t.Helper()
	for _, s := range streams {
		for i := range s.sides {
			if !wait.Reached(func() bool { return s.got[1-i].Load() >= s.sent[i] }) {
				t.Errorf("%s: %v: %d of %d bytes arrived", what, s, s.got[1-i].Load(), s.sent[i])
				return
			}
		}
	}
}

// TestSlowEstablished: a block stops existing connections, although the node's firewall accepts them. Those of other guests continue. After
// the block is lifted, all continue.
func TestSlowEstablished(t *testing.T) {
	b := newBed(t)
	f := newFleet(t, b)
	b.animate()
	for _, bridged := range []bool{false, true} {
		b.set(environment{bridged: bridged, tracked: true})
		blocked, free := connect(t, b)
		say(t, blocked)
		say(t, free)
		heard(t, "before", blocked)
		for _, h := range []block{{by: byVM, kind: fsm.Drop, direction: fsm.Both}, {by: byList, kind: fsm.Drop, direction: fsm.Both},
			{by: byPrefix, kind: fsm.Drop, direction: fsm.Both}} {
			blocks := f.block(h, b.topologies, f.nodes)
			var before [][2]int64
			for _, s := range blocked {
				before = append(before, [2]int64{s.got[0].Load(), s.got[1].Load()})
			}
			say(t, blocked)
			say(t, free)
			heard(t, h.String(), free)
			for i, s := range blocked {
				for side := range s.got {
					if n := s.got[side].Load() - before[i][side]; n > 0 {
						t.Errorf("br_netfilter %t, %v: LEAKED %v: %d bytes", bridged, h, s, n)
					}
				}
			}
			f.lift(blocks)
			heard(t, "after "+h.String(), blocked)
		}
	}
}
