package nft

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestEveryPath blocks by each kind of element, and sends packets on every path.
func TestEveryPath(t *testing.T) {
	b := newTestbed(t)
	k := adopted(t, b.Host.NS)
	b.Check(t, "empty tables")
	index := uint64(0)
	block := func(what string, cut *endpoint, list ...enforce.Element) {
		t.Helper()
		index++
		apply(t, k, index, list, nil)
		b.Check(t, what, cut)
		counters, err := k.Counters(t.Context(), list)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range list {
			if counters[e].Packets == 0 || counters[e].Bytes == 0 {
				t.Errorf("%s: %v counted %+v", what, e, counters[e])
			}
		}
		index++
		apply(t, k, index, nil, list)
		b.Check(t, "after lifting "+what)
	}
	all := func() {
		t.Helper()
		block("the tap of a bridged guest", b.Blocked, tap("vnet1"))
		block("the tap of a routed guest", b.Routed, tap("rt0"))
		block("the hardware address of a bridged guest", b.Blocked, mac("52:54:00:00:00:02"))
		block("the addresses of a bridged guest", b.Blocked, prefix("10.7.0.2"), prefix("fd07::2"))
		block("the addresses of a routed guest", b.Routed, prefix("10.8.0.2"), prefix("fd08::2"))
		block("the addresses of a remote host", b.Outside, prefix("10.9.0.130"), prefix("fd09::8002"))
		block("narrow prefixes", b.Blocked, prefix("10.7.0.2/31"), prefix("fd07::2/127"))
		block("wide prefixes", b.Outside, prefix("10.9.0.128/25"), prefix("fd09::8000/113"))
	}
	all()
	verify(t, k)

	b.Host.NS.Run("sysctl", "-qw", "net.bridge.bridge-nf-call-iptables=1", "net.bridge.bridge-nf-call-ip6tables=1")
	t.Run("br_netfilter", func(*testing.T) { all() })
}

// TestConntrack: another firewall lets all established connections pass. A connection of a blocked guest must still be cut.
func TestConntrack(t *testing.T) {
	b := newTestbed(t)
	b.Host.NS.RunInput(`table inet firewall {
	chain first { type filter hook prerouting priority -300; policy accept; ct state established,related accept; }
	chain forward { type filter hook forward priority 0; policy drop; ct state established,related accept; tcp dport 7001 accept; }
	chain input { type filter hook input priority 0; policy accept; ct state established,related accept; }
}`, "nft", "-f", "-")
	k := adopted(t, b.Host.NS)
	victim := newStream(t, b.Outside, b.Blocked)
	innocent := newStream(t, b.Outside, b.Innocent)
	wait.Until(t, "both flows run", func() bool { return victim.back.Load() > 1000 && innocent.back.Load() > 1000 })

	apply(t, k, 1, elements(prefix("10.7.0.2")), nil)
	time.Sleep(200 * time.Millisecond) // for packets that had passed the hook but were not read yet
	cut, other := victim.back.Load(), innocent.back.Load()
	wait.Until(t, "the innocent flow goes on", func() bool { return innocent.back.Load() > other+10_000 })
	if n := victim.back.Load() - cut; n != 0 {
		t.Errorf("the blocked flow had %d bytes more", n)
	}
	apply(t, k, 2, nil, elements(prefix("10.7.0.2")))
	wait.Until(t, "the flow lives again", func() bool { return victim.back.Load() > cut+1000 })
}

// stream is a TCP connection to a server that echoes. back counts the bytes that have returned to the client.
type stream struct {
	back  atomic.Int64
	there counted // bytes that reached the server
	end   func()
}

// counted is a writer that counts bytes.
type counted struct{ atomic.Int64 }

func (c *counted) Write(b []byte) (int, error) {
	c.Add(int64(len(b)))
	return len(b), nil
}

func newStream(t *testing.T, client, server *endpoint) *stream {
	t.Helper()
	return newStreamAt(t, client, server, 7001)
}

func newStreamAt(t *testing.T, client, server *endpoint, port uint16) *stream {
	t.Helper()
	s := &stream{}
	var listener net.Listener
	server.NS.Do(func() (err error) {
		listener, err = net.Listen("tcp4", netip.AddrPortFrom(server.V4, port).String())
		return err
	})
	go func() {
		c, err := listener.Accept()
		if err != nil {
			return
		}
		_, _ = io.Copy(c, io.TeeReader(c, &s.there))
		_ = c.Close()
	}()
	var conn net.Conn
	client.NS.Do(func() (err error) {
		conn, err = net.DialTimeout("tcp4", listener.Addr().String(), 5*time.Second)
		return err
	})
	go func() {
		b := make([]byte, 100)
		for {
			if _, err := conn.Write(b); err != nil {
				return
			}
			if _, err := io.ReadFull(conn, b); err != nil {
				return
			}
			s.back.Add(int64(len(b)))
			time.Sleep(100 * time.Microsecond)
		}
	}()
	s.end = func() { _ = conn.Close(); _ = listener.Close() }
	t.Cleanup(s.end)
	return s
}

// TestNAT: guests behind NAT are blocked by their own address and by the translated one.
func TestNAT(t *testing.T) {
	b := newTestbed(t)
	b.Host.NS.RunInput(`table ip nat {
	chain pre { type nat hook prerouting priority -100; ip daddr 10.9.0.77 dnat to 10.8.0.2; }
	chain out { type nat hook output priority -100; ip daddr 10.9.0.77 dnat to 10.8.0.2; }
	chain post { type nat hook postrouting priority 100; ip saddr 10.8.0.2 oifname up0 snat to 10.9.0.77; }
}`, "nft", "-f", "-")
	b.Outside.NS.Run("ip", "neigh", "replace", "10.9.0.77", "lladdr", "52:54:00:00:08:05", "dev", "eth0", "nud", "permanent")
	k := adopted(t, b.Host.NS)

	public := &endpoint{Name: "routed by its public address", V4: netip.MustParseAddr("10.9.0.77")}
	check := func(what string, pass bool) {
		t.Helper()
		flows := []*flow{b.Flow(b.Outside, public, false), b.Flow(b.Host, public, false), b.Flow(b.Routed, b.Outside, false)}
		other := b.Flow(b.Innocent, b.Outside, false)
		for _, f := range append(flows, other) {
			f.Send(10)
		}
		wait.Until(t, "the innocent's packets are there", func() bool { return other.Lost() == 0 })
		for _, f := range flows {
			to := f.To
			if to == public {
				to = b.Routed
			}
			if pass {
				wait.Until(t, what, func() bool { return to.Received(f.ID) == f.Sent })
			} else if n := to.Received(f.ID); n > 0 {
				t.Errorf("%s: %v: %d packets leaked", what, f, n)
			}
		}
	}
	check("nothing blocked", true)
	apply(t, k, 1, elements(prefix("10.8.0.2")), nil)
	check("the inner address blocked", false)
	apply(t, k, 2, elements(prefix("10.9.0.77")), elements(prefix("10.8.0.2")))
	check("the public address blocked", false)
	apply(t, k, 3, elements(prefix("10.9.0.64/27")), elements(prefix("10.9.0.77")))
	check("a prefix around the public address blocked", false)
	apply(t, k, 4, nil, elements(prefix("10.9.0.64/27")))
	check("lifted", true)
}

// TestTagged sends frames with a VLAN tag between guests.
func TestTagged(t *testing.T) {
	b := newTestbed(t)
	k := adopted(t, b.Host.NS)
	dst, src := mac("52:54:00:00:00:03").MAC, mac("52:54:00:00:00:02").MAC
	frame := append(append(append([]byte{}, dst[:]...), src[:]...), 0x81, 0x00, 0x00, 0x05, 0x08, 0x00)
	frame = append(frame, 0x45, 0, 0, 36, 0, 0, 0, 0, 64, 253, 0, 0, 10, 7, 0, 2, 10, 7, 0, 5) // protocol 253 is for tests
	frame = append(frame, "palisade-tagged!"...)

	var out, in int
	b.Blocked.NS.Do(func() (err error) { out, err = packetSocket("eth0"); return err })
	b.Innocent.NS.Do(func() (err error) { in, err = packetSocket("eth0"); return err })
	t.Cleanup(func() { _ = unix.Close(out); _ = unix.Close(in) })
	arrived := func(expected bool) int {
		for range 10 {
			if _, err := unix.Write(out, frame); err != nil {
				t.Fatal(err)
			}
		}
		return countMatching(in, 10, expected, func(got []byte) bool {
			return len(got) >= 50 && bytes.HasSuffix(got, []byte("palisade-tagged!"))
		})
	}
	if n := arrived(true); n != 10 {
		t.Fatalf("nothing blocked: %d of 10 tagged frames arrived", n)
	}
	for i, e := range elements(tap("vnet1"), tap("vnet2"), mac("52:54:00:00:00:02"), mac("52:54:00:00:00:03"), prefix("10.7.0.2"),
		prefix("10.7.0.4/31")) {
		apply(t, k, uint64(2*i+1), elements(e), nil)
		if n := arrived(false); n != 0 {
			t.Errorf("%v blocked: %d tagged frames leaked", e, n)
		}
		apply(t, k, uint64(2*i+2), nil, elements(e))
	}
	if n := arrived(true); n != 10 {
		t.Errorf("all lifted: %d of 10 tagged frames arrived", n)
	}
}

// TestRawFrame sends a frame to a blocked address from a packet socket of the host, which bypasses its IP stack, as a DHCP server does.
func TestRawFrame(t *testing.T) {
	b := newTestbed(t)
	k := adopted(t, b.Host.NS)
	dst := mac("52:54:00:00:00:02").MAC
	frame := append(append([]byte{}, dst[:]...), 0x52, 0x54, 0, 0, 0x07, 0x01, 0x08, 0x00)
	frame = append(frame, 0x45, 0, 0, 36, 0, 0, 0, 0, 64, 253, 0, 0, 10, 7, 0, 1, 10, 7, 0, 2)
	frame = append(frame, "palisade-raw----"...)
	var out, in int
	b.Host.NS.Do(func() (err error) { out, err = packetSocket("br0"); return err })
	b.Blocked.NS.Do(func() (err error) { in, err = packetSocket("eth0"); return err })
	t.Cleanup(func() { _ = unix.Close(out); _ = unix.Close(in) })
	arrives := func(expected bool) bool {
		_, _ = unix.Write(out, frame)
		return countFrames(in, frame, 1, expected) > 0
	}
	if !arrives(true) {
		t.Fatal("nothing blocked: the frame is lost")
	}
	for i, e := range elements(prefix("10.7.0.2"), prefix("10.7.0.2/31")) {
		apply(t, k, uint64(2*i+1), elements(e), nil)
		if arrives(false) {
			t.Errorf("%v blocked: the frame leaked", e)
		}
		apply(t, k, uint64(2*i+2), nil, elements(e))
	}
}

// countFrames counts the copies of a frame, see countMatching.
func countFrames(socket int, frame []byte, limit int, expected bool) int {
	return countMatching(socket, limit, expected, func(got []byte) bool { return bytes.Equal(got, frame) })
}

// countMatching counts up to limit frames. If they are expected, it waits for all of them. Otherwise it gives them a moment to arrive.
func countMatching(socket, limit int, expected bool, match func([]byte) bool) (n int) {
	if !expected {
		time.Sleep(50 * time.Millisecond)
	}
	buf := make([]byte, 2048)
	wait.Reached(func() bool {
		for n < limit {
			size, err := unix.Read(socket, buf)
			if err != nil {
				return !expected && errors.Is(err, unix.EAGAIN)
			}
			if match(buf[:size]) {
				n++
			}
		}
		return true
	})
	return n
}

func packetSocket(device string) (int, error) { return testnet.PacketSocket(device) }

// TestBroadcast: a blocked guest receives no broadcasts of others, and the others receive none from it.
func TestBroadcast(t *testing.T) {
	b := newTestbed(t)
	k := adopted(t, b.Host.NS)
	apply(t, k, 1, elements(tap("vnet1")), nil)
	received := func(by, from *endpoint, expected bool) int {
		device := "eth0"
		if from == b.Host {
			device = "br0"
		}
		var out, in int
		from.NS.Do(func() (err error) { out, err = packetSocket(device); return err })
		by.NS.Do(func() (err error) { in, err = packetSocket("eth0"); return err })
		defer func() { _ = unix.Close(out); _ = unix.Close(in) }()
		frame := append([]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x52, 0x54, 0, 0, 0, 0x66, 0x88, 0xb5}, "palisade-broadcast"...)
		for range 3 {
			_, _ = unix.Write(out, frame)
		}
		return countFrames(in, frame, 3, expected)
	}
	if n := received(b.Blocked, b.Innocent, false); n != 0 {
		t.Errorf("the blocked guest received %d broadcasts of the innocent", n)
	}
	if n := received(b.Blocked, b.Host, false); n != 0 {
		t.Errorf("the blocked guest received %d broadcasts of the host", n)
	}
	if n := received(b.Innocent, b.Blocked, false); n != 0 {
		t.Errorf("the innocent received %d broadcasts of the blocked guest", n)
	}
	if n := received(b.Innocent, b.Host, true); n == 0 {
		t.Error("the innocent received no broadcast of the host")
	}
}
