// Package smsctest simulates the SMPP server of a provider of SMS.
package smsctest

import (
	"errors"
	"io"
	"maps"
	"net"
	"strconv"
	"sync"
	"testing"

	"github.com/linxGnu/gosmpp/data"
	"github.com/linxGnu/gosmpp/pdu"
)

// Server takes SMS from the user "palisade" with the password "pass".
type Server struct {
	Status data.CommandStatusType   // of the answers to messages
	First  []data.CommandStatusType // of the answers to the first messages, before Status applies

	sessions int // that are open
	logins   int

	t     testing.TB
	mu    sync.Mutex
	texts map[string]string // by recipient; parts are joined
	parts int
	from  pdu.Address
}

// Serve serves a listener, which it closes when the test ends.
func Serve(t testing.TB, l net.Listener) *Server {
	s := &Server{t: t, texts: map[string]string{}}
	var conns sync.WaitGroup
	conns.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			conns.Go(func() { s.serve(conn) })
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		conns.Wait()
	})
	return s
}

func (s *Server) serve(conn net.Conn) {
	defer conn.Close()
	bound := false
	defer func() {
		if bound {
			s.bind(-1)
		}
	}()
	write := func(p pdu.PDU) {
		b := pdu.NewBuffer(nil)
		p.Marshal(b)
		_, _ = conn.Write(b.Bytes())
	}
	for {
		p, err := pdu.Parse(conn)
		if err != nil {
			if !errors.Is(err, io.EOF) {
				s.t.Error(err)
			}
			return
		}
		switch p := p.(type) {
		case *pdu.BindRequest:
			answer, _ := p.GetResponse().(*pdu.BindResp)
			status := data.ESME_RINVPASWD
			if p.SystemID == "palisade" && p.Password == "pass" {
				if bound = s.bind(1); bound {
					write(answer)
					continue
				}
				status = data.ESME_RALYBND
			}
			refusal := pdu.NewBuffer(nil) // has no body
			answer.CommandStatus, answer.CommandLength = status, data.PDU_HEADER_SIZE
			answer.Header.Marshal(refusal)
			_, _ = conn.Write(refusal.Bytes())
		case *pdu.SubmitSM:
			write(pdu.NewEnquireLink()) // before it answers, the server asks whether the client is alive
			answer, _ := p.GetResponse().(*pdu.SubmitSMResp)
			answer.CommandStatus = s.status()
			if answer.CommandStatus == data.ESME_ROK {
				answer.MessageID = "id" + strconv.Itoa(s.take(p))
			}
			write(answer)
		case *pdu.Unbind:
			if bound {
				s.bind(-1)
				bound = false
			}
			write(p.GetResponse())
			return
		}
	}
}

// bind adds change to the number of open sessions. It returns false for a second session, because the account allows one at a time.
func (s *Server) bind(change int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if change > 0 && s.sessions > 0 {
		return false
	}
	s.sessions += change
	s.logins += max(change, 0)
	return true
}

// Logins returns how many sessions there were.
func (s *Server) Logins() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.logins
}

// status returns the status of the next answer.
func (s *Server) status() data.CommandStatusType {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.First) == 0 {
		return s.Status
	}
	next := s.First[0]
	s.First = s.First[1:]
	return next
}

func (s *Server) take(p *pdu.SubmitSM) (number int) {
	text, err := p.Message.GetMessage()
	if err != nil {
		s.t.Error(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.parts++
	s.from = p.SourceAddr
	s.texts[p.DestAddr.Address()] += text
	return s.parts
}

// Texts returns the messages that the server took, by recipient.
func (s *Server) Texts() map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.texts)
}

// Parts returns how many parts of messages the server took, and the last sender.
func (s *Server) Parts() (n int, from string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.parts, s.from.Address()
}
