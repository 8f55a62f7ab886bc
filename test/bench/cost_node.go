package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"time"

	"golang.org/x/net/ipv4"

	"github.com/palisade/palisade/deploy/fleet"
)

// The node of a costNode, and its guests by their order. Two more are blocked after blockedGuest.
const (
	costHost                                         = "node-1"
	freeGuest, blockedGuest, secondFree, routedGuest = 0, 1, 4, 5
)

// costNode is a fleet of one node, through which packets are timed.
type costNode struct {
	*fleet.Fleet
	outside string // network namespace of the outside host
	flows   map[way]*costFlow
}

// way is a guest, an IP version and a direction.
type way struct {
	guest      int
	ipv6, from bool
}

// costFlow has the two sockets of a way.
type costFlow struct {
	sender, receiver *net.UDPConn
}

func (n *costNode) close(ctx context.Context) (err error) {
	for _, f := range n.flows {
		err = errors.Join(err, f.sender.Close(), f.receiver.Close())
	}
	return errors.Join(err, n.Down(context.WithoutCancel(ctx)))
}

// inNetns calls open in a network namespace. A socket stays in the namespace in which it was opened.
func inNetns[T any](name string, open func() (T, error)) (socket T, err error) {
	err = fleet.Inside(name, func() (err error) {
		socket, err = open()
		return err
	})
	return socket, err
}

func (n *costNode) useNetfilter(ctx context.Context, on bool) error {
	set := func(where, value string) error {
		_, err := n.Exec(ctx, where, "sysctl", "-qw", "net.bridge.bridge-nf-call-iptables="+value, "net.bridge.bridge-nf-call-ip6tables="+value)
		return err
	}
	return errors.Join(set(fleet.Outside, "0"), set(costHost, map[bool]string{false: "0", true: "1"}[on]))
}

func (n *costNode) address(guest int, ipv6 bool) (netip.Addr, error) {
	g := n.Guests()[guest]
	for _, text := range g.Addresses {
		if strings.Contains(text, ":") == ipv6 {
			return netip.ParseAddr(text)
		}
	}
	return netip.Addr{}, fmt.Errorf("%s has only the addresses %v", g.Name, g.Addresses)
}

// open connects a guest and the outside host.
func (n *costNode) open(ctx context.Context, w way) (*costFlow, error) {
	a, err := n.address(w.guest, w.ipv6)
	if err != nil {
		return nil, err
	}
	g := n.Guests()[w.guest]
	if w.guest == blockedGuest { // it answers no ARP
		if _, err := n.Exec(ctx, fleet.Outside, "ip", "neigh", "replace", a.String(), "dev", "br0", "lladdr", g.MAC); err != nil {
			return nil, err
		}
	}
	own := net.UDPAddrFromAddrPort(netip.AddrPortFrom(a, uint16(9000+len(n.flows))))
	outer, err := inNetns(n.outside, func() (*net.UDPConn, error) { return net.DialUDP("udp", nil, own) })
	if err != nil {
		return nil, err
	}
	other, _ := outer.LocalAddr().(*net.UDPAddr)
	inner, err := inNetns(g.Netns, func() (*net.UDPConn, error) { return net.DialUDP("udp", own, other) })
	if err != nil {
		return nil, errors.Join(err, outer.Close())
	}
	if w.from {
		return &costFlow{sender: inner, receiver: outer}, nil
	}
	return &costFlow{sender: outer, receiver: inner}, nil
}

// timeOfPacket returns the nanoseconds that a small packet takes. Over veths and bridges, the sender's call carries it to its end.
func (n *costNode) timeOfPacket(ctx context.Context, w way) (float64, error) {
	f := n.flows[w]
	if f == nil {
		var err error
		if f, err = n.open(ctx, w); err != nil {
			return 0, err
		}
		if n.flows == nil {
			n.flows = map[way]*costFlow{}
		}
		n.flows[w] = f
	}
	if w.guest != blockedGuest {
		if err := f.arrives(); err != nil {
			return 0, err
		}
	}
	batch, conn := make([]ipv4.Message, 64), ipv4.NewPacketConn(f.sender) // on a connected socket, the IP version does not matter
	for i := range batch {
		batch[i].Buffers = [][]byte{make([]byte, 18)}
	}
	sent, begin := 0, time.Now()
	for sent < 8_000 {
		more, err := conn.WriteBatch(batch, 0)
		if err != nil {
			return 0, err
		}
		sent += more
	}
	return float64(time.Since(begin).Nanoseconds()) / float64(sent), nil
}

// arrives checks that a packet reaches the receiver, so that no figure is of packets that get lost.
func (f *costFlow) arrives() error {
	got := make([]byte, 64)
	for range 50 {
		if err := f.receiver.SetReadDeadline(time.Now().Add(100 * time.Millisecond)); err != nil {
			return err
		}
		if _, err := f.sender.Write([]byte("probe")); err != nil {
			return err
		}
		for n, err := f.receiver.Read(got); err == nil; n, err = f.receiver.Read(got) { // the packets of the round before come first
			if string(got[:n]) == "probe" {
				return nil
			}
			if err := f.receiver.SetReadDeadline(time.Now().Add(time.Millisecond)); err != nil {
				return err
			}
		}
	}
	return fmt.Errorf("packets from %s do not reach %s", f.sender.LocalAddr(), f.sender.RemoteAddr())
}

// timeOfTransfer returns the nanoseconds that 256 MiB take from one free guest to another.
func (n *costNode) timeOfTransfer() (float64, error) {
	a, err := n.address(secondFree, false)
	if err != nil {
		return 0, err
	}
	listener, err := inNetns(n.Guests()[secondFree].Netns, func() (*net.TCPListener, error) {
		return net.ListenTCP("tcp", &net.TCPAddr{IP: a.AsSlice()})
	})
	if err != nil {
		return 0, err
	}
	defer func() { _ = listener.Close() }()
	to, _ := listener.Addr().(*net.TCPAddr)
	sender, err := inNetns(n.Guests()[freeGuest].Netns, func() (*net.TCPConn, error) { return net.DialTCP("tcp", nil, to) })
	if err != nil {
		return 0, err
	}
	receiver, err := listener.Accept()
	if err != nil {
		return 0, errors.Join(err, sender.Close())
	}
	defer func() { _ = receiver.Close() }()
	const size = 256 << 20
	begin, chunk := time.Now(), make([]byte, 1<<20)
	go func() {
		defer func() { _ = sender.Close() }()
		for range size / len(chunk) {
			if _, err := sender.Write(chunk); err != nil {
				return // the receiver misses the rest
			}
		}
	}()
	room := make([]byte, len(chunk))
	for range size / len(room) {
		if _, err := io.ReadFull(receiver, room); err != nil {
			return 0, err
		}
	}
	return float64(time.Since(begin).Nanoseconds()), nil
}
