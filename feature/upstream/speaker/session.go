package speaker

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"github.com/osrg/gobgp/v4/pkg/packet/bgp"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/util/supervise"
)

const (
	// holdTime is how long the other end may be silent until it counts as dead. A full uplink loses packets of the session, too, so a shorter
	// time would end the session just when it is needed.
	holdTime    = 90 * time.Second
	openTimeout = 10 * time.Second
	// ackPause is the time between two checks whether the peer has acknowledged what was sent.
	ackPause = 5 * time.Millisecond
)

// session is one connection to the peer.
type session struct {
	*Speaker
	conn     *net.TCPConn
	local    netip.Addr
	families map[bgp.Family]bool // that the peer supports
	wideAS   bool                // the peer takes AS numbers of four bytes
	hold     time.Duration       // how long the peer may be silent; as negotiated, once there is a session
	buffer   [bgp.BGP_MAX_MESSAGE_LENGTH]byte
}

// talk connects to the peer and gives it the wanted routes until the session ends. It returns the reason for the end.
func (s *Speaker) talk(ctx context.Context) error {
	password, err := s.Password()
	if err != nil {
		return err
	}
	dialer := net.Dialer{Timeout: openTimeout, Control: func(_, _ string, raw syscall.RawConn) error { return s.prepare(raw, password) }}
	if s.Source.IsValid() {
		dialer.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(s.Source, 0))
	}
	conn, err := dialer.DialContext(ctx, "tcp", s.Peer.String())
	if err != nil {
		return dialError(err)
	}
	defer conn.Close()
	c := &session{Speaker: s, conn: conn.(*net.TCPConn), local: conn.LocalAddr().(*net.TCPAddr).AddrPort().Addr().Unmap()}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() }) // the peer may never answer
	err = c.open()
	if !stop() {
		return ctx.Err()
	}
	if err != nil {
		return err
	}
	s.begin()
	heard := make(chan error, 1)
	go func() {
		defer supervise.Recover(ctx)
		heard <- c.listen()
	}()
	err = c.serve(ctx, heard)
	_ = conn.Close()
	return err
}

// dialError shortens an error of the connection: it leaves out the address, which the caller knows.
func dialError(err error) error {
	var call *net.OpError
	if !errors.As(err, &call) {
		return err
	}
	if call.Timeout() {
		return errors.New("the peer does not answer")
	}
	return call.Err
}

// prepare sets the options of the socket. The packets have priority in networks that heed DSCP (CS6), and the TTL that routers with GTSM
// (RFC 5082) expect.
func (s *Speaker) prepare(raw syscall.RawConn, password string) error {
	var failed error
	err := raw.Control(func(fd uintptr) {
		const cs6, ttl = 0xc0, 255
		level, class, hops := unix.IPPROTO_IP, unix.IP_TOS, unix.IP_TTL
		if s.Peer.Addr().Is6() {
			level, class, hops = unix.IPPROTO_IPV6, unix.IPV6_TCLASS, unix.IPV6_UNICAST_HOPS
		}
		failed = errors.Join(unix.SetsockoptInt(int(fd), level, class, cs6), unix.SetsockoptInt(int(fd), level, hops, ttl))
		if password == "" || failed != nil {
			return
		}
		sign := unix.TCPMD5Sig{Keylen: uint16(len(password))}
		copy(sign.Key[:], password)
		if a := s.Peer.Addr(); a.Is4() { // struct sockaddr_in has the address after the port, sockaddr_in6 after port and flow
			sign.Addr.Family = unix.AF_INET
			copy(sign.Addr.Data[2:], a.AsSlice())
		} else {
			sign.Addr.Family = unix.AF_INET6
			copy(sign.Addr.Data[6:], a.AsSlice())
		}
		if failed = unix.SetsockoptTCPMD5Sig(int(fd), unix.IPPROTO_TCP, unix.TCP_MD5SIG, &sign); failed != nil {
			failed = fmt.Errorf("this kernel can't use a password (TCP_MD5SIG): %w", failed)
		}
	})
	return errors.Join(err, failed)
}

// shortAS returns an AS number for a field of two bytes: AS_TRANS (RFC 6793) if the number needs more.
func shortAS(as uint32) uint16 {
	if as > 0xffff {
		return bgp.AS_TRANS
	}
	return uint16(as)
}

// id returns this speaker's BGP identifier, which only has to differ within its AS (RFC 6286): its address, or a hash of it for IPv6.
func (s *session) id() netip.Addr {
	if s.local.Is4() {
		return s.local
	}
	h := fnv.New32a()
	_, _ = h.Write(s.local.AsSlice())
	return netip.AddrFrom4([4]byte(binary.BigEndian.AppendUint32(nil, h.Sum32()|1)))
}

// open exchanges the OPEN messages and the first KEEPALIVE. This end never offers a graceful restart: the peer must forget the routes as
// soon as the session ends.
func (s *session) open() error {
	ours := []bgp.Family{bgp.RF_IPv4_UC, bgp.RF_IPv6_UC, bgp.RF_FS_IPv4_UC, bgp.RF_FS_IPv6_UC}
	abilities := []bgp.ParameterCapabilityInterface{bgp.NewCapFourOctetASNumber(s.LocalAS), bgp.NewCapRouteRefresh()}
	for _, f := range ours {
		abilities = append(abilities, bgp.NewCapMultiProtocol(f))
	}
	hello, err := bgp.NewBGPOpenMessage(shortAS(s.LocalAS), uint16(holdTime.Seconds()), s.id(),
		[]bgp.OptionParameterInterface{bgp.NewOptionParameterCapability(abilities)})
	if err != nil {
		return err
	}
	if err := s.send(hello); err != nil {
		return err
	}
	s.hold = openTimeout
	m, err := s.read()
	if err != nil {
		return err
	}
	theirs, ok := m.Body.(*bgp.BGPOpen)
	if !ok {
		return fmt.Errorf("the peer began with a message of type %d in place of OPEN", m.Header.Type)
	}
	if err := s.agree(theirs); err != nil {
		return err
	}
	if err := s.send(bgp.NewBGPKeepAliveMessage()); err != nil {
		return err
	}
	if m, err = s.read(); err == nil && m.Header.Type != bgp.BGP_MSG_KEEPALIVE {
		err = fmt.Errorf("the peer sent a message of type %d in place of KEEPALIVE", m.Header.Type)
	}
	s.hold = min(holdTime, time.Duration(theirs.HoldTime)*time.Second)
	return err
}

// agree stores what the peer's OPEN message says about its abilities, or refuses the session.
func (s *session) agree(theirs *bgp.BGPOpen) error {
	as, named := uint32(theirs.MyAS), false
	s.families = map[bgp.Family]bool{}
	for _, p := range theirs.OptParams {
		c, ok := p.(*bgp.OptionParameterCapability)
		if !ok {
			continue
		}
		for _, ability := range c.Capability {
			switch a := ability.(type) {
			case *bgp.CapFourOctetASNumber:
				as, s.wideAS = a.CapValue, true
			case *bgp.CapMultiProtocol:
				s.families[a.CapValue], named = true, true
			}
		}
	}
	if !named { // RFC 4760: a speaker that names no families has this one
		s.families[bgp.RF_IPv4_UC] = true
	}
	if as != s.PeerAS {
		s.refuse(bgp.BGP_ERROR_OPEN_MESSAGE_ERROR, bgp.BGP_ERROR_SUB_BAD_PEER_AS)
		return fmt.Errorf("the peer is in AS %d, and the configuration says %d", as, s.PeerAS)
	}
	// RFC 4271, 4.2 forbids hold times of 1 and 2 s, and lets a speaker refuse 0. With 0, the peer would never notice that this node has
	// failed, and would keep its routes.
	if theirs.HoldTime < 3 {
		s.refuse(bgp.BGP_ERROR_OPEN_MESSAGE_ERROR, bgp.BGP_ERROR_SUB_UNACCEPTABLE_HOLD_TIME)
		return fmt.Errorf("the peer is configured with a hold time of %d s; set at least 3 s, or it would not notice that this node has failed",
			theirs.HoldTime)
	}
	return nil
}

// refuse tells the peer why the session ends.
func (s *session) refuse(code, subcode uint8) {
	_ = s.send(bgp.NewBGPNotificationMessage(code, subcode, nil)) // the connection is closed in any case
}

func (s *session) send(m *bgp.BGPMessage) error {
	data, err := m.Serialize()
	if err != nil {
		return err
	}
	_ = s.conn.SetWriteDeadline(time.Now().Add(openTimeout))
	if _, err = s.conn.Write(data); err != nil {
		return dialError(err)
	}
	return nil
}

// read returns the next message. A NOTIFICATION is an error. Routes are not decoded: a provider may send all of the Internet's.
func (s *session) read() (*bgp.BGPMessage, error) {
	_ = s.conn.SetReadDeadline(time.Now().Add(s.hold))
	if _, err := io.ReadFull(s.conn, s.buffer[:bgp.BGP_HEADER_LENGTH]); err != nil {
		return nil, s.readError(err)
	}
	h := &bgp.BGPHeader{}
	if err := h.DecodeFromBytes(s.buffer[:bgp.BGP_HEADER_LENGTH]); err != nil {
		return nil, err
	}
	if h.Len < bgp.BGP_HEADER_LENGTH || h.Len > bgp.BGP_MAX_MESSAGE_LENGTH {
		return nil, fmt.Errorf("the peer sent a message with a length of %d", h.Len)
	}
	body := s.buffer[bgp.BGP_HEADER_LENGTH:h.Len]
	if _, err := io.ReadFull(s.conn, body); err != nil {
		return nil, s.readError(err)
	}
	if h.Type != bgp.BGP_MSG_OPEN && h.Type != bgp.BGP_MSG_NOTIFICATION {
		return &bgp.BGPMessage{Header: *h}, nil
	}
	m, err := bgp.ParseBGPBody(h, body)
	if err != nil {
		return nil, err
	}
	if n, ok := m.Body.(*bgp.BGPNotification); ok {
		return nil, fmt.Errorf("the peer ended the session: %s", bgp.NewNotificationErrorCode(n.ErrorCode, n.ErrorSubcode))
	}
	return m, nil
}

func (s *session) readError(err error) error {
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Errorf("the peer was silent for %s", s.hold)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("the peer closed the connection")
	}
	return dialError(err)
}

// listen reads until the session ends, and returns why it did. A router that has changed its filters asks for all routes again (RFC 2918).
func (s *session) listen() error {
	for {
		m, err := s.read()
		if err != nil {
			return err
		}
		if m.Header.Type == bgp.BGP_MSG_ROUTE_REFRESH {
			s.refresh()
		}
	}
}

// serve keeps the peer's routes equal to the wanted ones until ctx or the session ends.
func (s *session) serve(ctx context.Context, heard <-chan error) error {
	alive := time.NewTicker(s.hold / 3)
	defer alive.Stop()
	look := time.NewTicker(ackPause)
	defer look.Stop()
	for {
		var err error
		select {
		case <-ctx.Done():
			s.refuse(bgp.BGP_ERROR_CEASE, bgp.BGP_ERROR_SUB_ADMINISTRATIVE_SHUTDOWN)
			return ctx.Err()
		case err = <-heard:
		case <-alive.C:
			err = s.send(bgp.NewBGPKeepAliveMessage())
		case <-s.wake:
			err = s.update()
			look.Reset(ackPause)
		case <-look.C:
			if waits := s.unacknowledged(); waits == 0 {
				s.acknowledged()
				look.Stop()
			}
		}
		if err != nil {
			return err
		}
	}
}

// update sends the difference between the routes that the peer has and those that it is to have.
func (s *session) update() error {
	add, remove := s.changes()
	for _, r := range remove {
		if s.impossible(r) != "" { // the peer never got it
			s.note(r, nil)
			continue
		}
		m, err := s.withdraw(r)
		if err != nil {
			return err
		}
		if err := s.send(m); err != nil {
			return err
		}
		s.note(r, nil)
	}
	for _, r := range add {
		if why := s.impossible(r); why != "" {
			s.note(r, &Receipt{Route: r, Why: why})
			continue
		}
		m, err := s.announce(r)
		if err != nil {
			return err
		}
		if err := s.send(m); err != nil {
			return err
		}
		s.note(r, &Receipt{Route: r})
	}
	return nil
}

// unacknowledged returns how many bytes the peer's kernel has not acknowledged yet.
func (s *session) unacknowledged() (n int) {
	raw, err := s.conn.SyscallConn()
	if err != nil {
		return 1
	}
	failed := raw.Control(func(fd uintptr) { n, err = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ) })
	if errors.Join(failed, err) != nil {
		return 1
	}
	return n
}
