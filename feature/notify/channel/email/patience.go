package email

import (
	"errors"
	"net"
	"os"
	"time"
)

// How long a mail server may take, see RFC 5321, 4.5.3.2. A client that gives up earlier after the text may send the e-mail twice, because
// the server may already have taken it.
const (
	answerTimeout = 5 * time.Minute
	textTimeout   = 10 * time.Minute
	// endTimeout is for what follows the answer to the text, until the next mail begins.
	endTimeout  = 10 * time.Second
	quitTimeout = time.Second
)

// patientConn is a connection to a mail server that has a time limit for each answer. The mail library has only one limit for all of them,
// so the deadlines that it sets are ignored.
type patientConn struct {
	net.Conn
	patience time.Duration // for each answer before the text
	text     bool          // the text of the e-mail is being sent, or was sent
	answered bool          // the server has answered to the text
	timedOut bool
}

// expect begins a new exchange, in which the server has this long for each answer.
func (c *patientConn) expect(patience time.Duration) {
	c.patience, c.text, c.answered = patience, false, false
}

// textBegins makes the connection wait longer for the next answer, which is the answer to the text.
func (c *patientConn) textBegins() { c.text = true }

func (c *patientConn) Read(b []byte) (int, error) {
	patience := c.patience
	switch {
	case c.answered:
		patience = endTimeout
	case c.text:
		patience = textTimeout
	}
	if err := c.Conn.SetReadDeadline(time.Now().Add(patience)); err != nil {
		return 0, err
	}
	n, err := c.Conn.Read(b)
	c.answered = c.answered || c.text && n > 0
	c.timedOut = c.timedOut || errors.Is(err, os.ErrDeadlineExceeded)
	return n, err
}

func (c *patientConn) Write(b []byte) (int, error) {
	if err := c.Conn.SetWriteDeadline(time.Now().Add(answerTimeout)); err != nil {
		return 0, err
	}
	return c.Conn.Write(b)
}

func (*patientConn) SetDeadline(time.Time) error      { return nil }
func (*patientConn) SetReadDeadline(time.Time) error  { return nil }
func (*patientConn) SetWriteDeadline(time.Time) error { return nil }
