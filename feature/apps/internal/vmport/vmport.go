// Package vmport passes an app's TCP packets to and from one VM, directly at the VM's interfaces on its node. No bridge or route sees them,
// so it does not matter who else has the VM's address. Nothing is kept about connections, so they go on when another node takes over.
package vmport

import (
	"context"
	"encoding/binary"
	"errors"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/packetsock"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/supervise"
)

// Options say whose packets a Relay passes.
type Options struct {
	// Taps are the indexes of the VM's interfaces on this node. Packets for the VM go into the first one, to the address MAC. The VM may
	// answer through any of them.
	Taps    []int
	MAC     fsm.MAC
	Address netip.Addr   // of the VM
	Alias   netip.Addr   // at which the app reaches the VM
	Network netip.Prefix // of the app
	MTU     int          // of packets for the app
}

// Policy is what may pass now.
type Policy struct {
	Ports   []uint16 // of the VM
	In, Out fsm.Rate // to and from the VM; both figures must be set
}

// Relay reads and writes IP packets with the Alias in place of the VM's address. It is safe for concurrent use.
type Relay struct {
	o       Options
	policy  func() Policy
	sockets []*os.File
	answers chan packet
	closed  <-chan struct{}
	stop    func()
	readers sync.WaitGroup
	in, out meter
}

// Open starts a relay, which works until Close. It calls policy for each packet. The node's kernel still gets the VM's answers, too: the
// caller must have them dropped there.
func Open(o Options, policy func() Policy) (*Relay, error) {
	ctx, stop := context.WithCancel(context.Background())
	r := &Relay{o: o, policy: policy, answers: make(chan packet), closed: ctx.Done(), stop: stop}
	for _, index := range o.Taps {
		socket, err := packetsock.Listen(packetsock.Options{Protocol: unix.ETH_P_ALL, Index: index, Filter: filter(o), Prepare: enlarge})
		if err != nil {
			return nil, errors.Join(err, r.Close())
		}
		r.sockets = append(r.sockets, socket)
		r.readers.Go(func() {
			defer supervise.Recover(ctx)
			r.receive(ctx, socket)
		})
	}
	return r, nil
}

// enlarge makes room for the burst that a VM sends at the start of a large answer.
func enlarge(fd int) error {
	return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 2<<20)
}

const (
	ethernetHeader = 14
	largestFrame   = ethernetHeader + 0xffff
)

// filter accepts the IPv4 packets that the VM sends from its address to the app's network. Frames on their way to the VM are left out: a
// neighbour could have forged them.
func filter(o Options) []unix.SockFilter {
	const load, equals, packetType = unix.BPF_LD | unix.BPF_ABS, unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, 0xfffff004 // SKF_AD_PKTTYPE
	number := func(a netip.Addr) uint32 { return binary.BigEndian.Uint32(a.AsSlice()) }
	return []unix.SockFilter{
		{Code: load | unix.BPF_W, K: packetType},
		{Code: equals, K: unix.PACKET_OUTGOING, Jt: 8},
		{Code: load | unix.BPF_H, K: ethernetHeader - 2},
		{Code: equals, K: unix.ETH_P_IP, Jf: 6},
		{Code: load | unix.BPF_W, K: ethernetHeader + sourceAt},
		{Code: equals, K: number(o.Address), Jf: 4},
		{Code: load | unix.BPF_W, K: ethernetHeader + destinationAt},
		{Code: unix.BPF_ALU | unix.BPF_AND | unix.BPF_K, K: ^uint32(0) << (32 - o.Network.Bits())},
		{Code: equals, K: number(o.Network.Addr()), Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: largestFrame},
		{Code: unix.BPF_RET | unix.BPF_K},
	}
}

// receive takes the VM's answers from one interface. It pauses while the rate limit is exceeded, so that a flood is dropped by the kernel
// and costs no time here.
func (r *Relay) receive(ctx context.Context, socket *os.File) {
	frame := make([]byte, largestFrame)
	for ctx.Err() == nil {
		n, err := socket.Read(frame)
		if err != nil { // the interface has gone down, or the relay was closed
			loop.Sleep(ctx, burst)
			continue
		}
		for !r.out.admits(r.policy().Out, n) && loop.Sleep(ctx, burst/10) {
		}
		p := parse(frame[ethernetHeader:n])
		if p == nil {
			continue
		}
		copy(p[sourceAt:], r.o.Alias.AsSlice())
		for _, segment := range p.segments(r.o.MTU) {
			select {
			case r.answers <- segment:
			case <-ctx.Done():
			}
		}
	}
}

// Read waits for the next packet for the app.
func (r *Relay) Read(b []byte) (int, error) {
	for {
		select {
		case p := <-r.answers:
			if slices.Contains(r.policy().Ports, p.source().Port()) {
				return copy(b, p), nil
			}
		case <-r.closed:
			return 0, os.ErrClosed
		}
	}
}

// Write sends a packet to the VM. As in any network, it is no error if the packet is not allowed, or is lost.
func (r *Relay) Write(b []byte) (int, error) {
	p, policy := parse(b), r.policy()
	if p == nil || !r.o.Network.Contains(p.source().Addr()) || p.destination().Addr() != r.o.Alias ||
		!slices.Contains(policy.Ports, p.destination().Port()) || !r.in.admits(policy.In, len(p)) {
		return len(b), nil
	}
	const senderAndType = "\x02\x70\x61\x6c\x61\x70\x08\x00" // a locally administered MAC; the VM answers to its gateway's MAC
	frame := slices.Concat(r.o.MAC[:], []byte(senderAndType), p)
	p = frame[ethernetHeader:]
	copy(p[destinationAt:], r.o.Address.AsSlice())
	p.setChecksums()
	_, _ = r.sockets[0].Write(frame) // fails while the VM is paused or leaves
	return len(b), nil
}

// Close ends the relay.
func (r *Relay) Close() (err error) {
	r.stop()
	for _, socket := range r.sockets {
		err = errors.Join(err, socket.Close())
	}
	r.readers.Wait()
	return err
}

// burst is how far packets may be ahead of their rate.
const burst = 100 * time.Millisecond

// meter keeps packets to a rate.
type meter struct {
	lock sync.Mutex
	paid time.Time // when the packets so far would have passed at the rate
}

func (m *meter) admits(rate fsm.Rate, bytes int) bool {
	m.lock.Lock()
	defer m.lock.Unlock()
	now := time.Now()
	if m.paid.Before(now) {
		m.paid = now
	}
	if m.paid.Sub(now) > burst {
		return false
	}
	m.paid = m.paid.Add(time.Duration(float64(time.Second) * max(8*float64(bytes)/float64(rate.Bits), 1/float64(rate.Packets))))
	return true
}
