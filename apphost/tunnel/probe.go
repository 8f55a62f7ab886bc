package tunnel

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// ProbePort is the UDP port at which a front answers probes, beside those of its tunnels. A firewall that lets tunnels through has to let
// this one through as well.
const ProbePort = 51819

const (
	question = "palisade probe? " // begins a probe, followed by its id and padding
	reply    = "palisade probe! " // begins the answer, followed by the id and the size of the probe
	idBytes  = 8
	// smallest is the size of the smallest probe that is answered. Answers are smaller, so that nobody can flood others with them.
	smallest = 64

	probeWait  = 700 * time.Millisecond
	probeTries = 3
	ethernet   = 1500
	lowest     = 1200 // the smallest packet size that is tried
	// Packet is the size of the largest packets that a tunnel sends: MTU and the headers of WireGuard, UDP and IPv4.
	Packet = MTU + 32 + 8 + 20
)

// AnswerProbes answers the probes of backs until ctx ends.
func AnswerProbes(ctx context.Context) error {
	c, err := net.ListenPacket("udp", fmt.Sprintf(":%d", ProbePort)) //nolint:noctx // it does not block
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	for b := make([]byte, ethernet); ; {
		n, from, err := c.ReadFrom(b)
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil || n < smallest || string(b[:len(question)]) != question {
			continue
		}
		answer := append([]byte(reply), b[len(question):len(question)+idBytes]...)
		_, _ = c.WriteTo(binary.BigEndian.AppendUint16(answer, uint16(n)), from)
	}
}

// Path is the way to a front.
type Path struct {
	Front     netip.Addr    `json:"front"`
	RoundTrip time.Duration `json:"round_trip"`
	Largest   int           `json:"largest"` // bytes of the largest packet that gets there in one piece
}

// Measure sends probes to a front. The error says why no answer comes back.
func Measure(ctx context.Context, front netip.Addr) (Path, error) {
	p := Path{Front: front}
	c, headers, err := dialProbe(ctx, front)
	if err != nil {
		return p, explain(netip.AddrPortFrom(front, ProbePort), err)
	}
	defer func() { _ = c.Close() }()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	for range probeTries {
		took, e := probe(c, smallest, probeWait)
		if err = e; err == nil && (p.RoundTrip == 0 || took < p.RoundTrip) {
			p.RoundTrip = took
		}
	}
	if p.RoundTrip == 0 {
		return p, explain(netip.AddrPortFrom(front, ProbePort), err)
	}
	fits := func(size int) bool {
		for range probeTries {
			if _, err := probe(c, size-headers, 3*p.RoundTrip+50*time.Millisecond); err == nil {
				return true
			} else if errors.Is(err, unix.EMSGSIZE) {
				return false
			}
		}
		return false
	}
	if p.Largest = ethernet; !fits(ethernet) {
		low, high := lowest, ethernet // assume that low fits: no connection has a smaller MTU
		for high-low > 1 {
			if middle := (low + high) / 2; fits(middle) {
				low = middle
			} else {
				high = middle
			}
		}
		p.Largest = low
	}
	return p, ctx.Err()
}

// dialProbe opens a socket that reports when a packet is refused, and that sends packets in one piece or not at all. headers is the size of
// the IP and UDP headers.
func dialProbe(ctx context.Context, front netip.Addr) (c *net.UDPConn, headers int, err error) {
	conn, err := (&net.Dialer{}).DialContext(ctx, "udp", netip.AddrPortFrom(front, ProbePort).String())
	if err != nil {
		return nil, 0, err
	}
	c = conn.(*net.UDPConn) //nolint:forcetypeassert // it is one
	raw, err := c.SyscallConn()
	if err != nil {
		return nil, 0, errors.Join(err, c.Close())
	}
	level, option, value, headers := unix.IPPROTO_IP, unix.IP_MTU_DISCOVER, unix.IP_PMTUDISC_PROBE, 28
	if front.Is6() {
		level, option, value, headers = unix.IPPROTO_IPV6, unix.IPV6_MTU_DISCOVER, unix.IPV6_PMTUDISC_PROBE, 48
	}
	e := raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), level, option, value) })
	if err = errors.Join(e, err); err != nil {
		return nil, 0, errors.Join(err, c.Close())
	}
	return c, headers, nil
}

// probe sends a packet with a payload of size bytes, and returns how long the answer took.
func probe(c *net.UDPConn, size int, wait time.Duration) (time.Duration, error) {
	q := make([]byte, size)
	copy(q, question)
	id := q[len(question) : len(question)+idBytes]
	_, _ = rand.Read(id) // it never fails
	begin := time.Now()
	if err := c.SetReadDeadline(begin.Add(wait)); err != nil {
		return 0, err
	}
	if _, err := c.Write(q); err != nil {
		return 0, err
	}
	want := binary.BigEndian.AppendUint16(slices.Concat([]byte(reply), id), uint16(size))
	for b := make([]byte, smallest); ; {
		n, err := c.Read(b)
		if err != nil {
			return 0, err
		}
		if slices.Equal(b[:n], want) {
			return time.Since(begin), nil
		}
	}
}

// explain says why no UDP packet comes back from an address.
func explain(to netip.AddrPort, err error) error {
	switch {
	case errors.Is(err, unix.ECONNREFUSED):
		return fmt.Errorf("the entry host at %s refuses UDP on port %d: does the service palisade-host run there?", to.Addr(), to.Port())
	case errors.Is(err, unix.ENETUNREACH), errors.Is(err, unix.EHOSTUNREACH):
		return fmt.Errorf("this machine has no route to the entry host at %s: is it connected to the internet?", to.Addr())
	case errors.Is(err, unix.EPERM), errors.Is(err, unix.EACCES):
		return fmt.Errorf("a firewall on this machine forbids UDP to the entry host at %s, port %d", to.Addr(), to.Port())
	case errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Errorf("no UDP packet comes back from the entry host at %s, port %d: a firewall drops it here, in the router or at the entry host, "+
			"or the entry host is down", to.Addr(), to.Port())
	}
	return err
}

// Explain says why the tunnel to a front does not come up.
func Explain(ctx context.Context, front netip.AddrPort) string {
	if err := knock(ctx, front); err != nil {
		return explain(front, err).Error()
	}
	if _, err := Measure(ctx, front.Addr()); err != nil {
		return err.Error()
	}
	return fmt.Sprintf("the entry host at %s answers on UDP port %d, but not on port %d: does a firewall there shut it? Or is the clock of this "+
		"machine wrong?", front.Addr(), ProbePort, front.Port())
}

// knock sends packets that a tunnel ignores, and returns an error if one is refused. It sends several, because routers and kernels limit
// how often they report a refusal.
func knock(ctx context.Context, to netip.AddrPort) error {
	c, err := (&net.Dialer{}).DialContext(ctx, "udp", to.String())
	if err != nil {
		return err
	}
	defer c.Close()
	for range probeTries {
		if _, err := c.Write([]byte("palisade")); err != nil {
			return err
		}
		if err := c.SetReadDeadline(time.Now().Add(probeWait)); err != nil {
			return err
		}
		if _, err := c.Read(make([]byte, smallest)); !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
	}
	return nil
}
