package notify

import (
	"context"
	"fmt"
	"net"
	"net/textproto"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// relayLimits are the settings of a relay. Zero means no limit.
type relayLimits struct {
	mails       int // in a period
	period      time.Duration
	connections int // at once
	perSession  int // mails
	logins      int // in all
	idle        time.Duration
}

// relay is a mail server with the replies of Postfix, on the clock of a test. Like anvil(8), it counts refused attempts too, in periods
// that begin with their first attempt and last a second longer than configured.
type relay struct {
	relayLimits
	url string
	now func() time.Time

	mu       sync.Mutex
	refusals map[string]string // replies by the beginning of a command; CONNECT is the greeting, and TEXT the end of a text
	began    time.Time         // of the period
	attempts int               // in the period
	open     int
	accepted int // connections
	refused  int
	arrived  map[string][]time.Time // by the recipient's local part
	order    []string
}

func (r *relay) serve(t *testing.T) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r.url, r.arrived = "smtp+plain://noc:canary@"+l.Addr().String(), map[string][]time.Time{}
	var running sync.WaitGroup
	running.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			running.Go(func() { r.converse(conn) })
			context.AfterFunc(t.Context(), func() { _ = conn.Close() })
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		running.Wait()
	})
}

type relaySession struct {
	to    string
	mails int
	last  time.Time
}

func (r *relay) converse(conn net.Conn) {
	defer conn.Close()
	r.locked(func() { r.open, r.accepted = r.open+1, r.accepted+1 })
	leave := sync.OnceFunc(func() { r.locked(func() { r.open-- }) })
	defer leave()
	client, session := textproto.NewConn(conn), &relaySession{last: r.now()}
	for command := "CONNECT"; ; {
		reply := r.reply(session, command)
		last := strings.HasPrefix(reply, "421") || strings.HasPrefix(reply, "221")
		if last {
			leave() // before the reply, after which the client may connect again
		}
		err := client.PrintfLine("%s", reply)
		switch {
		case err != nil, last:
			return
		case strings.HasPrefix(reply, "354"):
			_, err = client.ReadDotBytes()
			command = "TEXT"
		case strings.HasPrefix(reply, "334"):
			_, err = client.ReadLine()
			command = "LOGIN"
		default:
			command, err = client.ReadLine()
		}
		if err != nil {
			return
		}
	}
}

func (r *relay) reply(s *relaySession, command string) (reply string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer func() {
		s.last = r.now()
		if reply[0] >= '4' {
			r.refused++
		}
	}()
	for prefix, refusal := range r.refusals {
		if strings.HasPrefix(command, prefix) {
			return refusal
		}
	}
	if r.idle > 0 && r.now().Sub(s.last) > r.idle {
		return "421 4.4.2 mail Error: timeout exceeded"
	}
	verb, argument, _ := strings.Cut(command, " ")
	switch verb {
	case "CONNECT":
		if r.connections > 0 && r.open > r.connections {
			return "421 4.7.0 mail Error: too many connections from 127.0.0.1"
		}
		return "220 mail ESMTP"
	case "EHLO":
		return "250-mail\r\n250 AUTH CRAM-MD5"
	case "AUTH":
		return "334 PDFAbWFpbD4="
	case "LOGIN":
		if r.logins > 0 && r.accepted > r.logins {
			return "454 4.7.0 Too many login attempts, please try again later."
		}
		return "235 2.7.0 Authentication successful"
	case "*":
		return "221 2.0.0 Bye" // the client gives up after a refused login
	case "MAIL":
		return r.replyToSender(s)
	case "RCPT":
		s.to, _, _ = strings.Cut(strings.TrimPrefix(argument, "TO:<"), "@")
		if strings.Contains(argument, "@dead.") {
			return "450 4.1.2 " + argument[len("TO:"):] + ": Recipient address rejected: Domain not found"
		}
	case "DATA":
		return "354 End data with <CR><LF>.<CR><LF>"
	case "TEXT":
		s.mails++
		r.arrived[s.to], r.order = append(r.arrived[s.to], r.now()), append(r.order, s.to)
	case "QUIT":
		return "221 2.0.0 Bye"
	}
	return "250 2.0.0 ok"
}

func (r *relay) replyToSender(s *relaySession) string {
	if r.perSession > 0 && s.mails >= r.perSession {
		return "421 too many messages in this connection" // as Exim says it
	}
	if r.now().Sub(r.began) > r.period {
		r.began, r.attempts = r.now(), 0
	}
	r.attempts++
	if r.mails > 0 && r.attempts > r.mails {
		return "450 4.7.1 Error: too much mail from 127.0.0.1"
	}
	return "250 2.1.0 Ok"
}

func (r *relay) locked(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

// refuse replaces the reply to commands with a prefix. Without one, it ends all such refusals.
func (r *relay) refuse(prefix, reply string) {
	r.locked(func() {
		r.refusals = nil
		if prefix != "" {
			r.refusals = map[string]string{prefix: reply}
		}
	})
}

// counts returns the numbers of mails, refusals and connections so far.
func (r *relay) counts() (mails, refused, connections int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.order), r.refused, r.accepted
}

func (r *relay) got(local string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.arrived[local])
}

// mailRoom is a leader that sends through relays, one round for each second of the test's clock.
type mailRoom struct {
	*bed
	s       *sender
	elapsed atomic.Int64
	alerts  int
}

func newMailRoom(t *testing.T) *mailRoom {
	m := &mailRoom{bed: newBed(t)}
	m.tell("noc", "incident")
	m.elect("n1")
	return m
}

func (m *mailRoom) clock() time.Time { return m.now.Add(time.Duration(m.elapsed.Load())) }

func (m *mailRoom) skip(d time.Duration) { m.elapsed.Add(int64(d)) }

func (m *mailRoom) elect(node string) {
	m.s = m.sender(node)
	m.s.node.Now = m.clock
}

// relay starts a relay, and sets a channel for it.
func (m *mailRoom) relay(channel string, limits relayLimits) *relay {
	r := &relay{relayLimits: limits, now: m.clock}
	r.serve(m.t)
	m.set("gateways/"+channel, Gateway{URL: r.url, From: "alerts@example.com"})
	return r
}

// mailCustomers queues a mail for each of some customers. The first ones have these domains, and the others one that works.
func (m *mailRoom) mailCustomers(count int, domains ...string) {
	addresses := make([]string, count)
	for i := range addresses {
		addresses[i] = fmt.Sprintf("c%d@example.com", i)
		if i < len(domains) {
			addresses[i] = fmt.Sprintf("c%d@%s", i, domains[i])
		}
	}
	m.blockCustomers(addresses, count)
	m.queueMails()
}

func (m *mailRoom) run(d time.Duration) {
	for range d / sendEvery {
		m.s.round(m.t, m.clock())
		m.skip(sendEvery)
	}
}

// until runs the sender until a condition holds, and ends the test if that takes longer than limit.
func (m *mailRoom) until(limit time.Duration, what string, done func() bool) {
	m.t.Helper()
	for end := m.clock().Add(limit); !done(); m.run(sendEvery) {
		if !m.clock().Before(end) {
			m.t.Fatalf("%s: not within %s; the problem is %q", what, limit, m.problem())
		}
	}
}

// mailed runs the sender until a relay has a number of mails.
func (m *mailRoom) mailed(r *relay, count int, limit time.Duration) {
	m.t.Helper()
	m.until(limit, fmt.Sprint(count, " mails arrive"), func() bool {
		mails, _, _ := r.counts()
		return mails >= count
	})
}

func (m *mailRoom) queueAlert() {
	m.alerts++
	m.wait("noc", m.clock(), fmt.Sprint("alert-", m.alerts))
}

// alert queues an alert, which has to arrive at a relay within limit.
func (m *mailRoom) alert(r *relay, limit time.Duration) {
	m.t.Helper()
	before := r.got("noc")
	m.queueAlert()
	m.until(limit, "the alert arrives", func() bool { return r.got("noc") > before })
}

func (m *mailRoom) problem() string { return m.s.Problem(m.clock()) }

func (m *mailRoom) wantProblem(text string) {
	m.t.Helper()
	if got := m.problem(); !strings.Contains(got, text) || text == "" && got != "" {
		m.t.Errorf("the problem is %q, want %q", got, text)
	}
}

func (m *mailRoom) wantEachCustomerOnce(r *relay, count int) {
	m.t.Helper()
	for i := range count {
		if n := r.got(fmt.Sprint("c", i)); n != 1 {
			m.t.Errorf("c%d has %d mails", i, n)
		}
	}
}
