// Package email hands e-mails over to mail servers.
package email

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	netmail "net/mail"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/wneessen/go-mail"
	"golang.org/x/net/idna"

	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/internal/util/outbound"
)

// Server is a mail server.
type Server struct {
	URL   *url.URL
	From  string // the sender's address
	Net   *outbound.Network
	Inner bool // the host was in the fleet's own networks when the URL was set
	// Hurry shortens the wait for answers before the text is sent, because another gateway may take the message sooner than a slow server.
	Hurry bool
	// AccessToken, if set, is the OAuth token for a login with XOAUTH2. The account is the URL's user, or else the sender.
	AccessToken string
	// Sessions, if set, keeps the connection open for further mails. All its users must have the same server and login.
	Sessions *Sessions
}

// mailTimeout bounds the whole conversation with a mail server. Even a server that uses the full time for each answer needs less.
const mailTimeout = time.Hour

// Send implements channel.Channel. The server must encrypt, unless the scheme is smtp+plain: that is for a server in your own
// network, such as a relay on the node.
func (s *Server) Send(ctx context.Context, m channel.Message) (string, error) {
	return s.send(ctx, m, s.dial)
}

func (s *Server) dial(ctx context.Context) (net.Conn, error) {
	port := s.URL.Port()
	if port == "" {
		port = map[string]string{"smtp": "587", "smtps": "465", "smtp+plain": "25"}[s.URL.Scheme]
	}
	server := outbound.Server{Host: s.URL.Hostname(), Inner: s.Inner, Plain: s.URL.Scheme == "smtp+plain"}
	return s.Net.Dial(ctx, server, port, false)
}

// send sends an e-mail over an idle connection, or else over a new one.
func (s *Server) send(ctx context.Context, m channel.Message, dial func(context.Context) (net.Conn, error)) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, mailTimeout)
	defer cancel()
	var c *session
	msg, err := s.compose(m, func() { c.conn.textBegins() })
	if err != nil {
		return "", err
	}
	if c = s.Sessions.take(); c != nil {
		if c.alive(ctx) {
			if answer, err := c.send(ctx, msg, m.To, s.patience()); !c.usedUp() {
				s.release(c)
				return answer, err
			}
		}
		c.drop()
	}
	conn, err := dial(ctx)
	if err == nil {
		c, err = s.login(ctx, conn)
	}
	if err != nil {
		return "", connectFailure(err)
	}
	defer s.release(c)
	return c.send(ctx, msg, m.To, s.patience())
}

func (s *Server) release(c *session) {
	if c.broken {
		c.drop()
		return
	}
	s.Sessions.put(c)
}

// patience returns how long the server may take for each answer before the text.
func (s *Server) patience() time.Duration {
	if s.Hurry {
		return channel.Timeout
	}
	return answerTimeout
}

// mailClient returns a client that uses a connection.
func (s *Server) mailClient(conn net.Conn) (*mail.Client, error) {
	host, policy := s.URL.Hostname(), mail.TLSMandatory
	config := &tls.Config{ServerName: host, MinVersion: tls.VersionTLS12}
	switch s.URL.Scheme {
	case "smtp+plain":
		policy = mail.NoTLS
	case "smtps": // encrypted from the beginning, which the library does not notice: with NoTLS, it would send no password
		policy, conn = mail.TLSOpportunistic, tls.Client(conn, config)
	}
	options := []mail.Option{
		mail.WithTLSPolicy(policy), mail.WithTLSConfig(config), mail.WithHELO(greeting(s.From)),
		mail.WithoutNoop(), mail.WithoutRset(), mail.WithTimeout(mailTimeout),
		mail.WithDialContextFunc(func(context.Context, string, string) (net.Conn, error) { return conn, nil }),
	}
	if s.AccessToken != "" {
		if policy == mail.NoTLS {
			return nil, errors.New("an OAuth token is only sent encrypted: use smtp or smtps")
		}
		account := cmp.Or(s.URL.User.Username(), s.From)
		options = append(options, mail.WithSMTPAuth(mail.SMTPAuthXOAUTH2), mail.WithUsername(account), mail.WithPassword(s.AccessToken))
	} else if user := s.URL.User; user != nil {
		password, _ := user.Password()
		method := mail.SMTPAuthAutoDiscover // the strongest that the server offers
		if named := strings.ToUpper(s.URL.Query().Get("auth")); slices.Contains(LoginMethods(), named) {
			method = mail.SMTPAuthType(named)
		}
		options = append(options, mail.WithSMTPAuth(method), mail.WithUsername(user.Username()), mail.WithPassword(password))
	}
	return mail.NewClient(host, options...)
}

// LoginMethods returns the values of "auth" in the URL of a mail server. Some servers offer methods that their users can't log in with.
func LoginMethods() []string {
	var out []string
	for _, m := range []mail.SMTPAuthType{
		mail.SMTPAuthPlain, mail.SMTPAuthLogin, mail.SMTPAuthCramMD5, mail.SMTPAuthSCRAMSHA1, mail.SMTPAuthSCRAMSHA256,
	} {
		out = append(out, string(m))
	}
	return out
}

// greeting returns the name by which this machine greets mail servers. Many refuse a short name, so it is completed with the sender's
// domain.
func greeting(from string) string {
	name, err := os.Hostname()
	if err != nil || name == "" {
		name = "palisade"
	}
	if strings.Contains(name, ".") {
		return name
	}
	_, domain, _ := strings.Cut(plainDomain(from), "@")
	return name + "." + domain
}

// plainDomain returns an e-mail address with its domain in ASCII, the form that each mail server accepts.
func plainDomain(address string) string {
	at := strings.LastIndex(address, "@") + 1
	domain, err := idna.Lookup.ToASCII(address[at:])
	if err != nil {
		return address
	}
	return address[:at] + domain
}

// compose returns an e-mail. textBegins is called when its text is sent.
func (s *Server) compose(m channel.Message, textBegins func()) (*mail.Msg, error) {
	msg := mail.NewMsg(mail.WithNoDefaultUserAgent())
	from := netmail.Address{Name: cmp.Or(m.FromName, "Palisade"), Address: plainDomain(cmp.Or(m.From, s.From))}
	if err := msg.From(from.String()); err != nil {
		return nil, fmt.Errorf("the sender %q is not an e-mail address", from.Address)
	}
	if m.ReplyTo != "" {
		if err := msg.ReplyTo(plainDomain(m.ReplyTo)); err != nil {
			return nil, fmt.Errorf("the address for replies, %q, is not an e-mail address", m.ReplyTo)
		}
	}
	if err := msg.To(plainDomain(m.To)); err != nil {
		return nil, &channel.RefusedError{Answer: fmt.Sprintf("%q is not an e-mail address", m.To)}
	}
	_, domain, _ := strings.Cut(from.Address, "@")
	msg.SetMessageIDWithValue(m.ID + "@" + domain)
	msg.SetDateWithValue(m.At)
	msg.SetGenHeader("Auto-Submitted", "auto-generated") // RFC 3834: no vacation notices come back
	msg.Subject(channel.Brief(m.Subject))
	msg.SetBodyWriter(mail.TypeTextPlain, func(to io.Writer) (int64, error) {
		textBegins()
		n, err := io.WriteString(to, m.Text)
		return int64(n), err
	})
	return msg, nil
}
