package count

import (
	"encoding/binary"
	"testing"

	"golang.org/x/sys/unix"
)

func TestFloodedFrames(t *testing.T) {
	eachHook(t, func(t *testing.T, by method) {
		n := newNode(t)
		testFloodedFrames(t, n, n.host.openBy(by))
	})
}

func testFloodedFrames(t *testing.T, n *node, m meter) {
	own, other, broadcast := [6]byte{2, 0, 0, 0, 0, 0x0b}, [6]byte{2, 0, 0, 0, 0, 0x0c}, [6]byte{255, 255, 255, 255, 255, 255}
	m.attach(n.b.tap)
	if err := m.SetMAC(n.b.tap, own); err != nil {
		t.Fatal(err)
	}
	f := frame(unix.ETH_P_IP, ip4(unix.IPPROTO_UDP, 0, udp(0)))
	check := func(what string, to [6]byte, want uint64) {
		t.Helper()
		before := m.read()[n.b.tap].In.Packets
		n.a.send(join(to[:], f[6:]))
		n.b.wait(1)
		if got := m.read()[n.b.tap].In.Packets - before; got != want {
			t.Errorf("a frame to %s counts as %d packets, want %d", what, got, want)
		}
	}
	check("the NIC", own, 1)
	check("all", broadcast, 1)
	check("another NIC", other, 0)
	n.b.send(join(f[6:12], other[:], f[12:]))
	n.a.wait(1)
	check("an address from which the guest sends", other, 1)
}

func TestAcknowledgedBytes(t *testing.T) {
	eachHook(t, func(t *testing.T, by method) {
		n := newNode(t)
		m := n.host.openBy(by)
		m.attach(n.a.tap)
		for _, c := range []struct {
			what        string
			port, flags int
			number      uint32
			total       uint64
		}{
			{"the handshake", 1, syn | ack, 1<<32 - 1000, 0},
			{"a number that wraps", 1, ack, 500, 1500},
			{"a duplicate", 1, ack, 500, 1500},
			{"a reset", 1, rst | ack, 9000, 1500},
			{"a whole window", 1, ack, 6_000_500, 6_001_500},
			{"an older number", 1, ack, 500, 6_001_500},
			{"a new handshake", 1, syn | ack, 9000, 6_001_500},
			{"another connection", 2, ack, 20_000, 6_001_500},
		} {
			header := tcp(80, c.port, c.flags)
			binary.BigEndian.PutUint32(header[8:], c.number)
			n.a.send(frame(unix.ETH_P_IP, ip4(unix.IPPROTO_TCP, 0, header, make([]byte, 10))))
			n.b.wait(1)
			if got := m.read()[n.a.tap]; got.In.Acknowledged != c.total || got.Out.TCPPayload != 10*got.Out.Packets {
				t.Errorf("after %s: %+v, want %d bytes acknowledged", c.what, got, c.total)
			}
		}
	})
}
