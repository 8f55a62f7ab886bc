package platforms

import (
	"errors"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/util/loop"
)

const pingInterval = 50 * time.Millisecond

// stream records the sequence numbers of pings that have arrived.
type stream struct {
	arrived     int
	distinct    int // without duplicates
	first, last int
}

// lost returns how many packets are missing between the first and the last one.
func (s stream) lost() int { return s.last - s.first + 1 - s.distinct }

// traffic is what the outside has exchanged with one guest.
type traffic struct {
	sent    int    // the sequence number of the last ping to the guest
	beacon  stream // the guest's own pings
	replies stream // its replies to those of the outside
}

// pingKey identifies a ping or a reply.
type pingKey struct {
	stream  *stream
	id, seq int
}

// pinger is the outside's end in one address family. It pings both guests, and counts what arrives from them.
type pinger struct {
	address        netip.Addr
	conn           *net.IPConn
	request, reply icmp.Type

	mu     sync.Mutex
	guests map[Role]*traffic
	seen   map[pingKey]bool
}

// startPinger starts a pinger that ends with the test.
func startPinger(t *testing.T, netns string, address netip.Addr, guests map[Role]netip.Addr) *pinger {
	t.Helper()
	p := &pinger{address: address, request: ipv4.ICMPTypeEcho, reply: ipv4.ICMPTypeEchoReply,
		guests: map[Role]*traffic{Target: {}, Bystander: {}}, seen: map[pingKey]bool{}}
	if address.Is6() {
		p.request, p.reply = ipv6.ICMPTypeEchoRequest, ipv6.ICMPTypeEchoReply
	}
	listen := p.listen
	if netns != "" {
		listen = func() error { return nstest.NS{Name: netns}.Do(p.listen) }
	}
	if err := listen(); err != nil {
		t.Fatal(err)
	}
	var group sync.WaitGroup
	group.Go(p.receive)
	group.Go(func() {
		defer func() { _ = p.conn.Close() }()
		for loop.Sleep(t.Context(), pingInterval) {
			for role, to := range guests {
				p.send(role, to)
			}
		}
	})
	t.Cleanup(group.Wait)
	return p
}

func (p *pinger) listen() (err error) {
	network := "ip4:1"
	if p.address.Is6() {
		network = "ip6:58"
	}
	if p.conn, err = net.ListenIP(network, &net.IPAddr{IP: p.address.AsSlice()}); err != nil {
		return err
	}
	raw, err := p.conn.SyscallConn()
	if err != nil {
		return err
	}
	// Large buffers keep the socket itself from losing packets on a busy machine.
	const bufferBytes = 16 << 20
	var refused error
	err = raw.Control(func(fd uintptr) {
		refused = errors.Join(unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, bufferBytes),
			unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, bufferBytes))
	})
	return errors.Join(err, refused)
}

func (p *pinger) send(role Role, to netip.Addr) {
	p.mu.Lock()
	p.guests[role].sent++
	seq := p.guests[role].sent
	p.mu.Unlock()
	message := icmp.Message{Type: p.request, Body: &icmp.Echo{ID: int(role), Seq: seq, Data: make([]byte, role)}}
	if packet, err := message.Marshal(nil); err == nil {
		_, _ = p.conn.WriteToIP(packet, &net.IPAddr{IP: to.AsSlice()}) // a ping that can't be sent counts as lost
	}
}

func (p *pinger) receive() {
	buffer := make([]byte, 1500)
	for {
		n, _, err := p.conn.ReadFromIP(buffer)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if message, err := icmp.ParseMessage(p.request.Protocol(), buffer[:n]); err == nil {
			p.record(message)
		}
	}
}

func (p *pinger) record(message *icmp.Message) {
	p.mu.Lock()
	defer p.mu.Unlock()
	echo, ok := message.Body.(*icmp.Echo)
	if !ok {
		return
	}
	guest := p.guests[Role(len(echo.Data))]
	if guest == nil {
		return
	}
	s := &guest.beacon
	if message.Type == p.reply {
		s = &guest.replies
	}
	s.arrived++
	seq := s.last + int(int16(echo.Seq-s.last)) // the header's 16 bits wrap around within an hour
	key := pingKey{stream: s, id: echo.ID, seq: seq}
	if p.seen[key] {
		return
	}
	p.seen[key] = true
	if s.distinct == 0 {
		s.first, s.last = seq, seq
	}
	s.distinct, s.first, s.last = s.distinct+1, min(s.first, seq), max(s.last, seq)
}

func (p *pinger) traffic(role Role) traffic {
	p.mu.Lock()
	defer p.mu.Unlock()
	return *p.guests[role]
}
