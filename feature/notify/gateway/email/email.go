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
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/wneessen/go-mail"
	"golang.org/x/net/idna"

	"github.com/palisade/palisade/feature/notify/gateway"
	"github.com/palisade/palisade/internal/outbound"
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
}

// mailTimeout bounds the whole conversation with a mail server. Even a server that uses the full time for each answer needs less.
const mailTimeout = time.Hour

// Send implements gateway.Channel. The server must encrypt, unless the scheme is smtp+plain: that is for a server in your own
// network, such as a relay on the node.
func (s *Server) Send(ctx context.Context, m gateway.Message) (string, error) {
	port := s.URL.Port()
	if port == "" {
		port = map[string]string{"smtp": "587", "smtps": "465", "smtp+plain": "25"}[s.URL.Scheme]
	}
	server := outbound.Server{Host: s.URL.Hostname(), Inner: s.Inner, Plain: s.URL.Scheme == "smtp+plain"}
	conn, err := s.Net.Dial(ctx, server, port, false)
	if err != nil {
		return "", err
	}
	return s.converse(ctx, conn, m)
}

// converse sends an e-mail over a new connection, and closes it.
func (s *Server) converse(ctx context.Context, conn net.Conn, m gateway.Message) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, mailTimeout)
	defer cancel()
	defer conn.Close() // the library leaves it open after a failed login, or without encryption
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	server := &patientConn{Conn: conn, patience: answerTimeout}
	if s.Hurry {
		server.patience = gateway.Timeout
	}
	msg, err := s.compose(m, server.textBegins)
	if err != nil {
		return "", err
	}
	c, err := s.mailClient(server)
	if err != nil {
		return "", err
	}
	err = c.DialAndSendWithContext(ctx, msg)
	if msg.IsDelivered() { // an error after the delivery, for example of QUIT, is not a reason to send the e-mail again
		return gateway.Brief(msg.ServerResponse()), nil
	}
	if failed := (*mail.SendError)(nil); errors.As(err, &failed) {
		answer := errors.New(gateway.Brief(strings.TrimSuffix(failed.Error(), ", affected message ID: "+msg.GetMessageID())))
		if addressRefused(failed) {
			return "", &gateway.RefusedError{Answer: answer.Error()}
		}
		if senderQuota.MatchString(failed.Error()) {
			return "", &gateway.LaterError{Answer: "the sender's quota is used up: " + answer.Error(), After: quotaPause}
		}
		if failed.Reason == mail.ErrSMTPDataClose && failed.ErrorCode() >= 500 { // the answer to the text
			return "", &gateway.RefusedError{Answer: answer.Error(), Reaction: gateway.GoOn}
		}
		return "", answer
	}
	return "", err
}

// senderQuota finds the replies with which Microsoft 365 and Google report the sender's daily limit or full mailbox. They have the codes of
// permanent failures, 554 and 550, although the same mail is accepted later.
var senderQuota = regexp.MustCompile(`Submission\.Exception:\w*QuotaExceeded|\b5\d\d[ "-]+5\.4\.5\b`)

// quotaPause is the wait between attempts while the sender's quota is used up.
const quotaPause = 10 * time.Minute

// unknownAddress finds the codes of RFC 3463 and RFC 7505 that are about the recipient's address. Other codes that begin with 5.1 are about
// the sender's address.
var unknownAddress = regexp.MustCompile(`\b5\d\d[ "-]+5\.1\.(1|2|3|6|10)\b`)

// addressRefused says that the server does not know the recipient. Other refusals, such as "relay access denied", end when somebody
// corrects a configuration.
func addressRefused(e *mail.SendError) bool {
	// The library also has a field with the code, but it is empty unless the server has announced that it sends such codes.
	return e.Reason == mail.ErrSMTPRcptTo && unknownAddress.MatchString(e.Error())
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
		mail.WithoutNoop(), mail.WithTimeout(mailTimeout),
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
func (s *Server) compose(m gateway.Message, textBegins func()) (*mail.Msg, error) {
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
		return nil, &gateway.RefusedError{Answer: fmt.Sprintf("%q is not an e-mail address", m.To)}
	}
	_, domain, _ := strings.Cut(from.Address, "@")
	msg.SetMessageIDWithValue(m.ID + "@" + domain)
	msg.SetDateWithValue(m.At)
	msg.SetGenHeader("Auto-Submitted", "auto-generated") // RFC 3834: no vacation notices come back
	msg.Subject(gateway.Brief(m.Subject))
	msg.SetBodyWriter(mail.TypeTextPlain, func(to io.Writer) (int64, error) {
		textBegins()
		n, err := io.WriteString(to, m.Text)
		return int64(n), err
	})
	return msg, nil
}
