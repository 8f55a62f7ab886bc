package gossip

import (
	"errors"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/palisade/palisade/cluster/internal/throttle"
	"github.com/palisade/palisade/cluster/members"
)

// Limits on the TCP connections to the gossip port.
const (
	maxStreams        = 64 // at once
	maxStreamsPerHost = 8  // at once
	maxStrangers      = 16 // at once, from hosts that are not members
	// A connection may send streamBase bytes, and streamOf for each member: enough to describe all members.
	streamBase = 1 << 20
	streamOf   = 1 << 10
)

// The format of memberlist's encrypted messages: version, nonce, text and authentication tag. On a TCP connection, a header with the kind
// (1 byte) and the length (4 bytes) comes first.
//
// The tag does not cover the version. memberlist 0.7.0 panics when a genuine message claims to have version 0, because it then removes
// padding that is not there. So anyone who can record a message could crash all agents by sending it with version 0. memberlist also panics
// if a message on a connection has no text.
const (
	version    = 1
	encrypted  = 10
	headLen    = 5
	leastCrypt = 1 + 12 + 16
)

var (
	errTooLong = errors.New("a connection on the gossip port has sent too much")
	errForm    = errors.New("a connection on the gossip port does not begin as a member's does")
)

// port is memberlist's transport with limits. By itself, memberlist reads 20 MiB from each of any number of connections before it checks
// the key.
type port struct {
	*memberlist.NetTransport
	dir     *members.Directory
	conns   throttle.Conns
	packets chan *memberlist.Packet
	streams chan net.Conn
	done    chan struct{}
	once    sync.Once
	wg      sync.WaitGroup
}

var _ memberlist.NodeAwareTransport = (*port)(nil)

// openPort listens, and passes on packets and connections until Shutdown.
func openPort(conf *memberlist.Config, dir *members.Directory) (*port, error) {
	inner, err := memberlist.NewNetTransport(&memberlist.NetTransportConfig{
		BindAddrs: []string{conf.BindAddr}, BindPort: conf.BindPort, Logger: conf.Logger,
	})
	if err != nil {
		return nil, err
	}
	p := &port{
		NetTransport: inner, dir: dir, packets: make(chan *memberlist.Packet), streams: make(chan net.Conn), done: make(chan struct{}),
		conns: throttle.Conns{Most: maxStreams, PerHost: maxStreamsPerHost, Strangers: maxStrangers},
	}
	p.wg.Go(p.pass)
	p.wg.Go(p.passPackets)
	return p, nil
}

// PacketCh returns the channel from which memberlist reads packets.
func (p *port) PacketCh() <-chan *memberlist.Packet { return p.packets }

// DialAddressTimeout connects to a peer. The size of the answer is limited, too.
func (p *port) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	conn, err := p.NetTransport.DialAddressTimeout(a, timeout)
	if err != nil {
		return nil, err
	}
	return p.guarded(conn, func() {}), nil
}

// DialTimeout is DialAddressTimeout without a name.
func (p *port) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return p.DialAddressTimeout(memberlist.Address{Addr: addr}, timeout)
}

// passPackets passes on those packets that have the form of a member's.
func (p *port) passPackets() {
	for {
		select {
		case packet := <-p.NetTransport.PacketCh():
			if len(packet.Buf) <= leastCrypt || packet.Buf[0] != version {
				continue
			}
			select {
			case p.packets <- packet:
			case <-p.done:
			}
		case <-p.done:
			return
		}
	}
}

// StreamCh returns the channel from which memberlist takes connections.
func (p *port) StreamCh() <-chan net.Conn { return p.streams }

// Shutdown closes the port. It can be called more than once.
func (p *port) Shutdown() (err error) {
	p.once.Do(func() {
		err = p.NetTransport.Shutdown() // waits for the listeners, which may wait for pass and passPackets to take what they have received
		close(p.done)
		p.wg.Wait()
	})
	return err
}

// pass passes on connections within the limits.
func (p *port) pass() {
	for {
		select {
		case raw := <-p.NetTransport.StreamCh():
			host := members.RemoteHost(raw)
			leave, ok := p.conns.Enter(host, !p.dir.Now().Hosts[host])
			if !ok {
				_ = raw.Close()
				continue
			}
			conn := p.guarded(raw, leave)
			select {
			case p.streams <- conn:
			case <-p.done:
				_ = conn.Close()
			}
		case <-p.done:
			return
		}
	}
}

func (p *port) guarded(raw net.Conn, gone func()) *stream {
	return &stream{Conn: raw, limit: streamBase + streamOf*len(p.dir.Now().All), gone: gone}
}

// stream is a connection that limits what is read from it, and passes on only data in the form of a member's message. memberlist reads it
// in one goroutine, and closes it after its TCPTimeout at the latest.
type stream struct {
	net.Conn
	limit int // bytes
	read  int
	long  uint32 // length that the message claims
	gone  func()
}

func (s *stream) Read(b []byte) (int, error) {
	if s.read >= s.limit {
		return 0, errTooLong
	}
	n, err := s.Conn.Read(b[:min(len(b), s.limit-s.read)])
	for _, v := range b[:n] {
		if s.read <= headLen && !s.head(v) {
			return 0, errForm
		}
		s.read++
	}
	return n, err
}

// head checks the next byte of the header.
func (s *stream) head(v byte) bool {
	switch s.read {
	case 0:
		return v == encrypted
	case headLen:
		return v == version
	case headLen - 1:
		s.long = s.long<<8 | uint32(v)
		return s.long > leastCrypt && s.long < uint32(s.limit)
	default:
		s.long = s.long<<8 | uint32(v)
		return true
	}
}

// Close closes the connection, so that another one can be accepted.
func (s *stream) Close() error {
	defer s.gone()
	return s.Conn.Close()
}
