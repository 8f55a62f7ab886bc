// Package canary verifies with test packets that this node's kernel drops what it should. It sends blocked packets over links of its own
// and over the loopback, and checks that they do not arrive. It also sends packets that are not blocked and must arrive: without them a
// broken link would look like a working block. No packet can leave the node.
package canary

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/internal/testpacket"
	"github.com/palisade/palisade/fsm"
)

// Path says which way a test packet takes through the kernel, and by which of its fields it is blocked.
type Path string

// The paths. On the first four, the packet comes into a bridge through a port, like those of a guest.
const (
	BridgeTap  Path = "bridge_tap"
	BridgeMAC  Path = "bridge_mac"
	BridgeIPv4 Path = "bridge_ipv4"
	BridgeIPv6 Path = "bridge_ipv6"
	HostIPv4   Path = "host_ipv4" // from the node itself, over the loopback
)

// Paths returns all paths.
func Paths() []Path { return []Path{BridgeTap, BridgeMAC, BridgeIPv4, BridgeIPv6, HostIPv4} }

// The addresses belong to nobody: 127/8 and locally administered hardware addresses stay on the node, and 100::/64 is the discard prefix
// (RFC 6666).
func free4() netip.Addr { return netip.AddrFrom4([4]byte{127, 112, 97, 107}) }
func free6() netip.Addr { return netip.MustParseAddr("100::7061:6b") }

func freeMAC() fsm.MAC { return fsm.MAC{0x02, 'p', 'a', 'l', 0, 2} }
func nobody() fsm.MAC  { return fsm.MAC{0x02, 'p', 'a', 'l', 0, 3} } // no interface has it

// Elements returns the elements that the kernel must block for the test. They are always the same.
func Elements() []enforce.Element { return testpacket.Elements() }

// Options of a Canary. The zero value is useful.
type Options struct {
	// Wait is how long to wait for packets that must arrive. Default 1 s.
	Wait time.Duration
}

// Canary sends the test packets. Only one goroutine may use it.
type Canary struct {
	opts  Options
	run   uint64
	links *links
	host  *net.UDPConn // sends over the loopback
	sinks [2]*net.UDPConn
}

// New returns a Canary that has created nothing yet.
func New(o Options) *Canary {
	o.Wait = cmp.Or(o.Wait, time.Second)
	return &Canary{opts: o}
}

// settle is how long Open waits until the new ports of the bridge forward packets.
const settle = 3 * time.Second

// Open creates the links and sockets in the network namespace of the calling thread, after removing those of an earlier process. It blocks
// until packets that are not blocked arrive, some seconds at most. If they never do, Fly reports it.
func (c *Canary) Open() (err error) {
	defer func() {
		if err != nil {
			err = errors.Join(err, c.Close())
		}
	}()
	for i, a := range []netip.Addr{free4(), testpacket.IPv4()} {
		if c.sinks[i], err = net.ListenUDP("udp4", net.UDPAddrFromAddrPort(netip.AddrPortFrom(a, 0))); err != nil {
			return fmt.Errorf("listen on the loopback: %w", err)
		}
	}
	if c.host, err = net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)}); err != nil {
		return fmt.Errorf("send from the loopback: %w", err)
	}
	if c.links, err = openLinks(); err != nil {
		return err
	}
	return c.awaitLinks()
}

func (c *Canary) awaitLinks() error {
	for end := time.Now().Add(settle); time.Now().Before(end); {
		for _, from := range []netip.Addr{free4(), free6()} {
			if err := c.links.send(portFree, frame{mac: freeMAC(), from: from}.bytes()); err != nil {
				return err
			}
		}
		if _, _, ok, err := c.links.receive(time.Now().Add(10 * time.Millisecond)); err != nil || ok {
			return err
		}
	}
	return nil
}

// Close removes the links.
func (c *Canary) Close() error {
	var errs []error
	for _, s := range []*net.UDPConn{c.host, c.sinks[0], c.sinks[1]} {
		if s != nil {
			errs = append(errs, s.Close())
		}
	}
	if c.links != nil {
		errs = append(errs, c.links.close())
	}
	c.host, c.sinks, c.links = nil, [2]*net.UDPConn{}, nil
	return errors.Join(errs...)
}

// Flight is the result of Fly.
type Flight struct {
	Passed []Path // paths on which a blocked packet arrived
	Blind  []Path // paths on which an unblocked packet did not arrive, so that the test proves nothing
}

// Fly sends a packet on every path. It blocks for some milliseconds, or for Options.Wait if a packet that must arrive does not. An error
// means that packets could not be sent.
func (c *Canary) Fly(ctx context.Context) (Flight, error) {
	c.run++
	var f Flight
	if err := c.overBridge(ctx, &f); err != nil {
		return f, err
	}
	return f, c.overLoopback(&f)
}

func (c *Canary) overBridge(ctx context.Context, f *Flight) error {
	frames := []struct {
		path  Path
		port  string
		frame frame
	}{
		{BridgeTap, portBlocked, frame{mac: freeMAC(), from: free4()}},
		{BridgeMAC, portFree, frame{mac: testpacket.MAC(), from: free4()}},
		{BridgeIPv4, portFree, frame{mac: freeMAC(), from: testpacket.IPv4()}},
		{BridgeIPv6, portFree, frame{mac: freeMAC(), from: testpacket.IPv6()}},
		{"", portFree, frame{mac: freeMAC(), from: free4(), free: true}}, // sent last, so they arrive after any blocked frame that leaks
		{"", portFree, frame{mac: freeMAC(), from: free6(), free: true}},
	}
	if err := c.links.check(); err != nil {
		return err
	}
	want := 0
	for i, s := range frames {
		s.frame.run, s.frame.number = c.run, byte(i)
		if err := c.links.send(s.port, s.frame.bytes()); err != nil {
			return err
		}
		if s.frame.free {
			want++
		}
	}
	linger := 5 * time.Millisecond // how long to wait for blocked packets after all unblocked ones have arrived
	for deadline := time.Now().Add(c.opts.Wait); time.Now().Before(deadline) && ctx.Err() == nil; {
		number, run, ok, err := c.links.receive(deadline)
		switch {
		case err != nil:
			return err
		case !ok || run != c.run || int(number) >= len(frames):
		case frames[number].frame.free:
			if want--; want == 0 {
				deadline = time.Now().Add(linger)
			}
		case !slices.Contains(f.Passed, frames[number].path):
			f.Passed = append(f.Passed, frames[number].path)
		}
	}
	if want > 0 && ctx.Err() == nil {
		f.Blind = append(f.Blind, BridgeTap, BridgeMAC, BridgeIPv4, BridgeIPv6)
	}
	return nil
}

func (c *Canary) overLoopback(f *Flight) error {
	text := fmt.Appendf(nil, "palisade %d", c.run)
	for i := len(c.sinks) - 1; i >= 0; i-- { // the blocked one first
		// If the output hook drops the packet, sending fails. Only what the sinks receive counts.
		_, _ = c.host.WriteTo(text, c.sinks[i].LocalAddr())
	}
	arrived := func(s *net.UDPConn, wait time.Duration) (bool, error) {
		b := make([]byte, 64)
		if err := s.SetReadDeadline(time.Now().Add(wait)); err != nil {
			return false, fmt.Errorf("wait on the loopback: %w", err)
		}
		for {
			n, err := readQueued(s, b)
			if err != nil {
				return false, nil //nolint:nilerr // nothing came
			}
			if string(b[:n]) == string(text) {
				return true, nil
			}
		}
	}
	free, err := arrived(c.sinks[0], c.opts.Wait)
	if err != nil {
		return err
	}
	passed, err := arrived(c.sinks[1], time.Millisecond)
	switch {
	case err != nil:
		return err
	case passed:
		f.Passed = append(f.Passed, HostIPv4)
	case !free:
		f.Blind = append(f.Blind, HostIPv4)
	}
	return nil
}

// readQueued is Read, but also returns a packet that is waiting when the deadline has passed. On a busy node, a short deadline can pass
// before Read has looked at the socket at all.
func readQueued(s *net.UDPConn, b []byte) (int, error) {
	n, readErr := s.Read(b)
	if !errors.Is(readErr, os.ErrDeadlineExceeded) {
		return n, readErr
	}
	raw, err := s.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) { n, readErr = syscall.Read(int(fd), b) }) // the socket does not block
	}
	return n, errors.Join(err, readErr)
}
