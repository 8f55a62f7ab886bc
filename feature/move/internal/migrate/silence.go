package migrate

import (
	"context"
	"encoding/binary"
	"net"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/supervise"
)

const (
	// pingInterval is the time between two pings, and so the accuracy of the longest silence.
	pingInterval = 20 * time.Millisecond
	// lastPings is how long End waits for a VM that does not answer.
	lastPings = 10 * time.Second
	echoReply = 0
)

// AddressOf returns an IPv4 address of a VM, the zero Addr if it has none.
func AddressOf(view *fsm.View, id string) netip.Addr {
	if vm, known := view.VM(id); known {
		for _, p := range vm.OwnAddresses() {
			if p.IsSingleIP() && p.Addr().Is4() {
				return p.Addr()
			}
		}
	}
	return netip.Addr{}
}

// pinger measures the longest time without an answer of a VM.
type pinger struct {
	stop context.CancelFunc
	done sync.WaitGroup

	mu       sync.Mutex // guards the fields below
	answered time.Time  // when the VM last answered; zero: never
	longest  time.Duration
}

// newPinger pings an address until End is called. If the address is not valid, it measures nothing.
func newPinger(ctx context.Context, to netip.Addr) *pinger {
	ctx, stop := context.WithCancel(ctx)
	p := &pinger{stop: stop}
	if !to.IsValid() {
		return p
	}
	conn, err := (&net.ListenConfig{}).ListenPacket(ctx, "ip4:icmp", "0.0.0.0")
	if err != nil { // without the right to open this socket, nothing is measured
		return p
	}
	id := uint16(time.Now().UnixNano())
	p.done.Go(func() {
		defer supervise.Recover(ctx)
		<-ctx.Done()
		_ = conn.Close()
	})
	p.done.Go(func() {
		defer supervise.Recover(ctx)
		p.receive(conn, to, id)
	})
	p.done.Go(func() {
		defer supervise.Recover(ctx)
		tick := time.NewTicker(pingInterval)
		defer tick.Stop()
		for n := uint16(0); ctx.Err() == nil; n++ {
			_, _ = conn.WriteTo(echoRequest(id, n), &net.IPAddr{IP: to.AsSlice()}) // an error counts as silence
			select {
			case <-ctx.Done():
			case <-tick.C:
			}
		}
	})
	return p
}

// echoRequest returns an ICMP echo request.
func echoRequest(id, number uint16) []byte {
	request := icmp.Message{Type: ipv4.ICMPTypeEcho, Body: &icmp.Echo{ID: int(id), Seq: int(number)}}
	packet, _ := request.Marshal(nil) // fails only for other types of messages
	return packet
}

func (p *pinger) receive(conn net.PacketConn, from netip.Addr, id uint16) {
	b := make([]byte, unix.Getpagesize())
	for {
		n, sender, err := conn.ReadFrom(b)
		if err != nil {
			return
		}
		by, ok := sender.(*net.IPAddr)
		if !ok || n < 8 || b[0] != echoReply || binary.BigEndian.Uint16(b[4:]) != id || !by.IP.Equal(from.AsSlice()) {
			continue
		}
		p.mu.Lock()
		if now := time.Now(); p.answered.IsZero() {
			p.answered = now
		} else {
			p.longest, p.answered = max(p.longest, now.Sub(p.answered)), now
		}
		p.mu.Unlock()
	}
}

func (p *pinger) last() (at time.Time, longest time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.answered, p.longest
}

// silence is the longest time without an answer.
type silence struct {
	longest time.Duration
	goesOn  bool // the VM has not answered again
}

// End waits until the VM answers again, for lastPings at most, and returns the longest silence; nil if the VM never answered.
func (p *pinger) End(ctx context.Context) *silence {
	began := time.Now()
	defer p.done.Wait()
	defer p.stop()
	tick := time.NewTicker(pingInterval)
	defer tick.Stop()
	for {
		at, longest := p.last()
		switch {
		case at.IsZero():
			return nil
		case at.After(began):
			return &silence{longest: longest}
		case time.Since(began) > lastPings, ctx.Err() != nil:
			return &silence{longest: max(longest, time.Since(at)), goesOn: true}
		}
		<-tick.C
	}
}
