package sms

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/linxGnu/gosmpp"
	"github.com/linxGnu/gosmpp/pdu"

	"github.com/palisade/palisade/feature/notify/channel"
)

// unbindTimeout is how long a server may take to confirm the end of a session.
const unbindTimeout = 2 * time.Second

// Sessions has the sessions with SMPP servers. Many accounts allow only one session at a time, so messages that are due at the same time
// share a session. It is closed after the last of these messages, because a session that is kept open can break unnoticed.
type Sessions struct {
	mu  sync.Mutex
	all map[string]*session // by account; never removed, because there are few accounts
}

// connecting opens a session, and submitting uses it.
type (
	connecting func(context.Context) (*gosmpp.Connection, error)
	submitting func(context.Context, *gosmpp.Connection) error
)

type session struct {
	turn  chan struct{} // a lock with a timeout: it has an element while a caller uses conn
	users int           // callers that use the session or wait for it; guarded by Sessions.mu
	conn  *gosmpp.Connection
}

// use calls do with the session of an account, which connect opens if there is none. Other callers for the same account wait meanwhile. The
// time limit of each begins when its turn comes.
func (s *Sessions) use(ctx context.Context, account string, connect connecting, do submitting) error {
	shared := s.join(account)
	select {
	case shared.turn <- struct{}{}:
	case <-ctx.Done():
		if s.leave(shared) { // the previous caller left the session open for this one
			shared.turn <- struct{}{}
			s.end(shared)
			<-shared.turn
		}
		return ctx.Err()
	}
	defer func() { <-shared.turn }()
	err := shared.run(ctx, connect, do)
	s.leave(shared)
	s.end(shared)
	return err
}

// end ends a session unless others wait for it. The caller must have the turn.
func (s *Sessions) end(shared *session) {
	s.mu.Lock()
	needed := shared.users > 0
	s.mu.Unlock()
	if !needed && shared.conn != nil {
		unbind(shared.conn)
		shared.conn = nil
	}
}

func (s *Sessions) join(account string) *session {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil {
		s.all = map[string]*session{}
	}
	if s.all[account] == nil {
		s.all[account] = &session{turn: make(chan struct{}, 1)}
	}
	s.all[account].users++
	return s.all[account]
}

// leave removes a caller from the users of a session. It reports whether nobody else uses the session or waits for it.
func (s *Sessions) leave(shared *session) (last bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	shared.users--
	return shared.users == 0
}

func (s *session) run(ctx context.Context, connect connecting, do submitting) (err error) {
	ctx, cancel := context.WithTimeout(ctx, channel.Timeout)
	defer cancel()
	if s.conn == nil {
		if s.conn, err = connect(ctx); err != nil {
			s.conn = nil
			return err
		}
	}
	end, _ := ctx.Deadline()
	if err = s.conn.SetDeadline(end); err == nil {
		err = do(ctx, s.conn)
	}
	if answered := (*statusError)(nil); err != nil && !errors.As(err, &answered) { // the connection can't be used any more
		_ = s.conn.Close()
		s.conn = nil
	}
	return err
}

// unbind ends a session. It waits for the answer: until then, the server may refuse the next session of the account.
func unbind(conn *gosmpp.Connection) {
	defer func() { _ = conn.Close() }()
	if conn.SetDeadline(time.Now().Add(unbindTimeout)) != nil {
		return
	}
	if _, err := conn.WritePDU(pdu.NewUnbind()); err != nil {
		return
	}
	for {
		p, err := pdu.Parse(conn)
		if _, done := p.(*pdu.UnbindResp); done || err != nil {
			return
		}
	}
}
