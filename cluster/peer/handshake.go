package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/palisade/palisade/cluster/identity"
	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/internal/pki"
)

// dial opens a TLS connection to a peer.
func (p *Port) dial(ctx context.Context, id, address, proto string) (*tls.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, p.opts.Handshake)
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)() //nolint:contextcheck // net/http dials on after its caller has gone
	var d net.Dialer
	tcp, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	tuneSocket(tcp)
	if proto == identity.ProtoRaft {
		tcp = &progressConn{Conn: tcp}
	}
	raw := &peerConn{Conn: tcp, port: p}
	p.mu.Lock()
	p.conns[raw] = struct{}{}
	p.mu.Unlock()
	conn, err := p.greet(ctx, raw, id, proto)
	if err != nil {
		_ = raw.Close()
		if errors.Is(err, members.ErrRefused) {
			if n, ok := p.refused.Allow("to " + id); ok {
				p.opts.Logger.Warn("a peer was refused", "peer", id, "address", address, "err", err, "more_since", n)
			}
		}
		return nil, fmt.Errorf("TLS with peer %s at %s: %w", id, address, err)
	}
	return conn, nil
}

func (p *Port) greet(ctx context.Context, raw *peerConn, id, proto string) (*tls.Conn, error) {
	conn := tls.Client(raw, p.opts.Identity.ClientConfig(p.opts.Members, id, proto))
	if err := conn.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	member, err := pki.ReadMember(conn.ConnectionState().PeerCertificates[0])
	if err != nil {
		return nil, err
	}
	if proto == identity.ProtoRaft {
		if err := p.opts.Identity.SendProof(ctx, conn); err != nil {
			return nil, err
		}
		if err := p.introduce(ctx, conn, id); err != nil {
			return nil, err
		}
	}
	return conn, p.enrol(raw, member, proto)
}

// introduce sends the greeting that precedes raft's messages, and reads whether the peer accepts this node.
func (p *Port) introduce(ctx context.Context, conn *tls.Conn, id string) error {
	defer context.AfterFunc(ctx, func() { _ = conn.NetConn().Close() })()
	if _, err := conn.Write(p.Contacts.Self().bytes()); err != nil {
		return err
	}
	var answer [1]byte
	if _, err := io.ReadFull(conn, answer[:]); err != nil {
		return err
	}
	if answer[0] != 0 {
		p.opts.Explain(id)
		return fmt.Errorf("%w: node %q refuses to speak raft with this node", members.ErrRefused, id)
	}
	return nil
}

// meet is the other end of introduce: it reads the greeting, and answers whether this node accepts the peer.
func (p *Port) meet(ctx context.Context, raw *peerConn, conn *tls.Conn, from string) error {
	defer context.AfterFunc(ctx, func() { _ = conn.NetConn().Close() })()
	b := make([]byte, greetingBytes)
	if _, err := io.ReadFull(conn, b); err != nil {
		return err
	}
	s := readGreeting(b)
	met := p.Contacts.meet(ctx, from, s, nil)
	raw.incarnation.Store(&s.Incarnation)
	answer := []byte{0}
	if met != nil {
		answer[0] = 1
		p.opts.Explain(from) // if the peer has a higher epoch, its answer to this call proves that
		met = fmt.Errorf("%w: node %q: %w", members.ErrRefused, from, met)
	}
	_, err := conn.Write(answer)
	return errors.Join(met, err)
}

// WhoIsAt returns the id of the member that answers at an address.
func (p *Port) WhoIsAt(ctx context.Context, address string) (string, error) {
	conn, err := p.dial(ctx, "", address, identity.ProtoRPC)
	if err != nil {
		return "", err
	}
	m, err := pki.ReadMember(conn.ConnectionState().PeerCertificates[0])
	return m.Node, errors.Join(err, conn.Close())
}

// check decides whether a peer with a valid certificate may open a raft connection.
func (p *Port) check(ctx context.Context, raw *peerConn, conn *tls.Conn, proto string) error {
	cs := conn.ConnectionState()
	member, err := pki.ReadMember(cs.PeerCertificates[0])
	if err != nil {
		return err
	}
	if proto == identity.ProtoRaft {
		proven, err := p.opts.Identity.ReadProof(ctx, conn)
		if err != nil {
			return err
		}
		if err := p.meet(ctx, raw, conn, member.Node); err != nil {
			return err
		}
		if !p.opts.MayRaft(member.Node, proven) {
			return fmt.Errorf("%w: node %q is not a voter and may not speak raft", members.ErrRefused, member.Node)
		}
	}
	return p.enrol(raw, member, proto)
}

// enrol records which node is at the other end of a connection, so that the connection can be closed when the node is not accepted any
// more. It returns an error if the node is not accepted by now.
func (p *Port) enrol(raw *peerConn, member pki.Member, proto string) error {
	p.mu.Lock()
	raw.member, raw.raft = member, proto == identity.ProtoRaft
	done, of := p.done, 0
	for c := range p.conns {
		if c.member.Node == member.Node {
			of++
		}
	}
	p.mu.Unlock()
	if done {
		return net.ErrClosed
	}
	if of > maxConnsOfMember {
		return fmt.Errorf("%w: node %q has %d connections already", members.ErrRefused, member.Node, of-1)
	}
	if p.mustCut(raw, member) { // something has changed since the handshake
		return fmt.Errorf("%w: node %q has just been retired, has another key, or goes on elsewhere", members.ErrRefused, member.Node)
	}
	if d := roundTrip(raw.Conn); d > 0 && p.opts.Measured != nil {
		p.opts.Measured(member.Node, d)
	}
	return nil
}
