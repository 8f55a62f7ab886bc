// Package peer connects a node with the others of its fleet. One TLS port accepts raft's connections, calls, the streams of the committed
// log, and the requests of nodes that want to join.
//
// Everything has a limit, because even a member may be compromised. Hosts that are not members can take up only a part of the simultaneous
// handshakes, so members can always connect. The only connection without a client certificate is that of a joining node.
//
// A call has the versions of the peer protocol that its sender speaks. A peer that speaks none of them refuses before it acts (see
// protocol.go).
package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/cluster/identity"
	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/internal/throttle"
	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/wan"
)

// Limits for everyone who reaches the peer port.
const (
	maxHandshakes        = 128 // at once
	maxHandshakesPerHost = 32  // at once, so that one host can't keep the others out
	maxOddHandshakes     = 64  // at once, with hosts that are not members, so that many of those can't keep the members out
	maxPeerConns         = 4096
	maxConnsOfMember     = 64 // a member needs only a few, in both directions
	maxJoining           = 8  // joining nodes that are answered at once
	maxJoiningPerHost    = 2
)

// Options configures a Port. Its functions are called concurrently.
type Options struct {
	Identity  *identity.Identity
	Members   *members.Directory
	Version   string        // of this build
	Listen    net.Listener  // the Port closes it; if nil, Port.Listen opens one
	Handshake time.Duration // timeout
	Logger    *slog.Logger

	// Heard is called when a member has called.
	Heard func(id string)
	// Measured is called with the round-trip time of each new connection, in either direction. It may be nil.
	Measured func(id string, roundTrip time.Duration)
	Distance wan.Distance
	// Handlers answer calls, by verb.
	Handlers map[string]Handler
	// Follow sends the committed log to a non-voter, until the connection ends.
	Follow func(ctx context.Context, first *peerpb.FollowUp, conn Downstream) error
	// Join answers a joining node.
	Join func(net.Conn)
	// MayRaft reports whether a member may open raft connections to this node. proven reports that the member has the seal key.
	MayRaft func(from string, proven bool) bool

	// Starts returns how often a node has been started, as far as the replicated state knows.
	Starts func(id string) uint64
	// Ask returns the incarnation that answers at a node's address. The error wraps ErrNoAnswer if something accepts connections there but
	// does not say which node it is.
	Ask func(ctx context.Context, id string) (identity.Incarnation, error)
	// Explain calls a node after one of the two has refused a raft connection of the other. The headers of the call and of its answer have
	// the reason and the proofs.
	Explain func(id string)
	// End ends this node's part in the fleet.
	End func(error)
	// Spawn runs a function in a goroutine. Its context ends when the node stops.
	Spawn func(func(context.Context))
}

// Port accepts and opens the connections between this node and its peers. After the TLS handshake, each connection goes to raft, to the
// server of calls, or to the listener for joining nodes, as ALPN has negotiated. Nodes that do not belong to the fleet can only reach the
// listener for joining nodes.
type Port struct {
	opts     Options
	ln       net.Listener
	Contacts *Contacts
	peers    *httpPeers
	server   *http.Server
	refused  throttle.Log

	rpc  *connQueue
	ctx  context.Context //nolint:containedctx // of all dials; ends with Close
	end  context.CancelFunc
	base context.Context //nolint:containedctx // of the calls that are answered
	stop context.CancelFunc
	once sync.Once

	handshakes throttle.Conns
	joining    throttle.Conns // joining nodes that are answered

	mu    sync.Mutex
	conns map[*peerConn]struct{}
	raft  *connQueue // closed while raft does not run
	done  bool
	wg    sync.WaitGroup
}

// peerConn is the TCP connection under a TLS connection. The port lists it while it is open.
type peerConn struct {
	net.Conn
	port        *Port
	member      pki.Member                           // of the other end, guarded by port.mu; zero before the handshake
	incarnation atomic.Pointer[identity.Incarnation] // of the other end, nil before it was received
	raft        bool                                 // raft uses the connection, guarded by port.mu
}

// Close closes the connection at once, without the close message of TLS, which may block.
func (c *peerConn) Close() error {
	c.port.mu.Lock()
	delete(c.port.conns, c)
	c.port.mu.Unlock()
	return c.Conn.Close()
}

// New returns a Port. It starts nothing.
func New(o Options) *Port {
	raftQueue := newConnQueue(peerAddr(o.Members.Self))
	_ = raftQueue.Close()
	p := &Port{
		opts: o, ln: o.Listen, raft: raftQueue,
		refused:    throttle.Log{Every: 10 * time.Second},
		rpc:        newConnQueue(peerAddr(o.Members.Self)),
		handshakes: throttle.Conns{Most: maxHandshakes, PerHost: maxHandshakesPerHost, Strangers: maxOddHandshakes},
		joining:    throttle.Conns{Most: maxJoining, PerHost: maxJoiningPerHost},
		conns:      map[*peerConn]struct{}{},
	}
	p.ctx, p.end = context.WithCancel(context.Background())
	p.base, p.stop = context.WithCancel(context.Background())
	p.Contacts = newContacts(&p.opts, p.cut)
	p.peers = &httpPeers{port: p, clients: map[string]*httpPeer{}}
	p.server = p.newServer()
	return p
}

// Caller returns the client for calls to other nodes.
func (p *Port) Caller() Caller { return p.peers }

// Listen opens the port, unless Options.Listen has provided a listener.
func (p *Port) Listen(address string) error {
	if p.ln != nil {
		return nil
	}
	ln, err := (&net.ListenConfig{}).Listen(p.base, "tcp", address)
	if err != nil {
		return fmt.Errorf("peer port: %w", err)
	}
	p.ln = ln
	return nil
}

// Serve answers calls until Close.
func (p *Port) Serve() error {
	if err := p.server.Serve(p.rpc); !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
		return fmt.Errorf("peer RPC: %w", err)
	}
	return nil
}

// Accept accepts connections until Close, and returns after all handshakes have ended.
func (p *Port) Accept() error {
	p.opts.Logger.Info("peer port is open", "address", p.ln.Addr())
	defer p.wg.Wait()
	server := p.opts.Identity.ServerConfig(p.opts.Members)
	for delay := time.Duration(0); ; {
		conn, err := p.ln.Accept()
		if err == nil {
			delay = 0
			p.start(conn, server)
			continue
		}
		if errors.Is(err, net.ErrClosed) || p.closed() {
			return nil
		}
		// The process has probably run out of file descriptors for a moment.
		delay = min(max(2*delay, 5*time.Millisecond), time.Second)
		p.opts.Logger.Warn("accept on the peer port failed", "err", err, "retry_in", delay)
		loop.Sleep(p.ctx, delay)
	}
}

func (p *Port) start(raw net.Conn, server *tls.Config) {
	host := members.RemoteHost(raw)
	conn := &peerConn{Conn: raw, port: p}
	var leave func()
	p.mu.Lock()
	ok := !p.done && len(p.conns) < maxPeerConns
	if ok {
		leave, ok = p.handshakes.Enter(host, !p.opts.Members.Now().Hosts[host])
	}
	if ok {
		p.conns[conn] = struct{}{}
	}
	p.mu.Unlock()
	if !ok {
		_ = raw.Close()
		if n, ok := p.refused.Allow("full"); ok {
			p.opts.Logger.Warn("too many connections on the peer port, one was closed", "remote", host, "more_since", n)
		}
		return
	}
	p.wg.Go(func() { p.admit(conn, host, leave, server) })
}

// admit handles a new connection. It calls leave after the handshake.
func (p *Port) admit(raw *peerConn, host string, leave func(), server *tls.Config) {
	tuneSocket(raw.Conn)
	conn := tls.Server(raw, server)
	ctx, cancel := context.WithTimeout(p.ctx, p.opts.Handshake)
	defer cancel()
	err := conn.HandshakeContext(ctx)
	proto := conn.ConnectionState().NegotiatedProtocol
	if err == nil && proto != identity.ProtoJoin {
		err = p.check(ctx, raw, conn, proto)
	}
	leave()
	if err != nil {
		_ = raw.Close()
		if !p.closed() {
			p.logRefused(host, err)
		}
		return
	}
	taken := false
	switch proto {
	case identity.ProtoRaft:
		taken = p.raftQueue().push(conn)
	case identity.ProtoRPC:
		taken = p.rpc.push(conn)
	case identity.ProtoJoin:
		defer func() { _ = conn.Close() }()
		if leave, ok := p.joining.Enter(host, false); ok {
			defer leave()
			p.opts.Join(conn)
		}
		return
	}
	if !taken {
		_ = raw.Close()
	}
}

// mustCut reports whether a connection must be closed.
func (p *Port) mustCut(c *peerConn, member pki.Member) bool {
	l := c.incarnation.Load()
	return p.opts.Members.MustCut(member) || l != nil && p.Contacts.mustCut(member.Node, *l)
}

// Tidy closes connections to nodes that are no longer members or have a new address.
func (p *Port) Tidy() {
	p.cut()
	p.peers.tidy()
}

// cut closes the connections of nodes that are not accepted any more: retired nodes, those with a certificate for a replaced key, and
// earlier incarnations and copies.
func (p *Port) cut() {
	var gone []*peerConn
	p.mu.Lock()
	for c := range p.conns {
		if c.member.Node != "" && p.mustCut(c, c.member) {
			gone = append(gone, c)
		}
	}
	p.mu.Unlock()
	for _, c := range gone {
		p.opts.Logger.Info("cut a connection of a node that is not accepted any more", "peer", c.member.Node, "remote", members.RemoteHost(c))
		_ = c.Close()
	}
}

func (p *Port) logRefused(host string, err error) {
	level, msg := slog.LevelDebug, "a TLS handshake on the peer port failed"
	if errors.Is(err, members.ErrRefused) || strings.Contains(err.Error(), "bad certificate") {
		level, msg = slog.LevelWarn, "a connection on the peer port was refused"
	}
	if n, ok := p.refused.Allow(host); ok {
		p.opts.Logger.Log(context.Background(), level, msg, "remote", host, "err", err, "more_since", n)
	}
}

func (p *Port) closed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.done
}

// farewellTime is how long Close waits for answers that are being sent.
const farewellTime = 300 * time.Millisecond

// Close ends all calls and closes the port with all its connections. With grace, answers that are being sent still get through. It can be
// called more than once.
func (p *Port) Close(grace bool) {
	p.once.Do(func() {
		p.stop()
		if grace {
			ctx, cancel := context.WithTimeout(context.Background(), farewellTime)
			_ = p.server.Shutdown(ctx)
			cancel()
		}
		p.closeConns()
		_ = p.server.Close()
		p.peers.close()
	})
}

// closeConns closes the listener and every connection, also those in a handshake.
func (p *Port) closeConns() {
	p.end()
	p.mu.Lock()
	p.done = true
	conns := slices.Collect(maps.Keys(p.conns))
	p.mu.Unlock()
	if p.ln != nil {
		_ = p.ln.Close()
	}
	p.CloseRaft()
	_ = p.rpc.Close()
	for _, c := range conns {
		_ = c.Close()
	}
}

// OpenRaft starts to accept raft's connections, and returns the stream layer for raft, which works until CloseRaft.
func (p *Port) OpenRaft() raft.StreamLayer {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.raft = newConnQueue(peerAddr(p.opts.Members.Self))
	if p.done {
		_ = p.raft.Close()
	}
	return &streamLayer{connQueue: p.raft, port: p}
}

// raftQueue returns the queue from which raft accepts connections. It may be closed.
func (p *Port) raftQueue() *connQueue {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.raft
}

// CloseRaft closes raft's connections and accepts no more, until OpenRaft.
func (p *Port) CloseRaft() {
	p.mu.Lock()
	_ = p.raft.Close()
	var conns []*peerConn
	for c := range p.conns {
		if c.raft {
			conns = append(conns, c)
		}
	}
	p.mu.Unlock()
	for _, c := range conns {
		_ = c.Close()
	}
}
