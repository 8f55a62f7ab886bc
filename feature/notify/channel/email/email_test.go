package email

import (
	"bufio"
	"cmp"
	"crypto/tls"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http/httptest"
	"net/mail"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/feature/notify/channel/channeltest"
)

// The mail server of these tests has the certificate of httptest, which is for 127.0.0.1.
func TestMain(m *testing.M) {
	s := httptest.NewUnstartedServer(nil)
	s.StartTLS()
	dir, err := os.MkdirTemp("", "palisade-mail-")
	if err == nil {
		roots := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})
		err = errors.Join(os.WriteFile(filepath.Join(dir, "roots.pem"), roots, 0o600),
			os.Setenv("SSL_CERT_FILE", filepath.Join(dir, "roots.pem")))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	certificate = s.TLS.Certificates[0]
	s.Close()
	code := m.Run()
	_ = os.RemoveAll(dir)
	os.Exit(code)
}

var certificate tls.Certificate

// mailServer answers one conversation by SMTP.
type mailServer struct {
	implicit  bool   // it is encrypted from the beginning
	clear     bool   // it can't encrypt
	recipient string // the answer to the recipient
	text      string // the answer to the text, if not 250
}

// serve returns the address of the server, and a function that waits for the end of the conversation and returns what the client sent.
func (s mailServer) serve(t *testing.T) (address string, done func() (login, data string)) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var login string
	var data strings.Builder
	finished := make(chan struct{})
	go func() {
		defer close(finished)
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer func() { _ = conn.Close() }()
		secure := func() { conn = tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{certificate}}) }
		if s.implicit {
			secure()
		}
		encrypted := s.implicit
		say := func(s string) { _, _ = conn.Write([]byte(s + "\r\n")) }
		say("220 mail")
		for in := bufio.NewReader(conn); ; {
			text, err := in.ReadString('\n')
			if err != nil {
				return
			}
			switch verb, _, _ := strings.Cut(strings.TrimSpace(text), " "); strings.ToUpper(verb) {
			case "EHLO":
				switch {
				case encrypted:
					say("250-mail\r\n250 AUTH PLAIN LOGIN")
				case s.clear:
					say("250 mail")
				default:
					say("250-mail\r\n250 STARTTLS")
				}
			case "STARTTLS":
				say("220 go on")
				secure()
				in, encrypted = bufio.NewReader(conn), true
			case "AUTH":
				login = strings.TrimSpace(text)
				say("235 welcome")
			case "RCPT":
				say(s.recipient)
			case "DATA":
				say("354 go on")
				for text != ".\r\n" {
					if text, err = in.ReadString('\n'); err != nil {
						return
					}
					data.WriteString(text)
				}
				say(cmp.Or(s.text, "250 queued as 17"))
			case "QUIT": // a server that is gone without a word is not a reason to send the message again
				return
			default:
				say("250 ok")
			}
		}
	}()
	return l.Addr().String(), func() (string, string) {
		_ = l.Close()
		<-finished
		return login, data.String()
	}
}

func TestMailIsEncrypted(t *testing.T) {
	for _, scheme := range []string{"smtp", "smtps"} {
		t.Run(scheme, func(t *testing.T) {
			address, done := mailServer{implicit: scheme == "smtps", recipient: "250 ok"}.serve(t)
			g := Server{URL: channeltest.URL(t, scheme+"://ann%40example.com:p%2Fw@"+address), From: "palisade@example.com",
				Net: channeltest.Loopback()}
			m := channel.Message{ID: "m1", At: time.Now(), To: "bob@example.com", Subject: "Магазин \"A\"\r\nBcc: all@example.com",
				Text: "one\n.\ntwo\n"}
			answer, err := g.Send(t.Context(), m)
			login, data := done()
			if err != nil || !strings.Contains(answer, "queued as 17") {
				t.Fatalf("%q, %v", answer, err)
			}
			if want := "AUTH PLAIN " + base64.StdEncoding.EncodeToString([]byte("\x00ann@example.com\x00p/w")); login != want {
				t.Errorf("the login is %q, want %q", login, want)
			}
			got, err := mail.ReadMessage(strings.NewReader(data))
			if err != nil {
				t.Fatal(err)
			}
			if h := got.Header; len(h["Bcc"]) > 0 || h.Get("Message-Id") != "<m1@example.com>" || h.Get("To") != "<bob@example.com>" ||
				!strings.HasPrefix(h.Get("Subject"), "=?UTF-8?") {
				t.Errorf("the header is %v", h)
			}
		})
	}
}

// A server can offer a method that its users can't log in with.
func TestALoginMethodIsChosen(t *testing.T) {
	address, done := mailServer{recipient: "250 ok"}.serve(t)
	g := Server{URL: channeltest.URL(t, "smtp://ann:pw@"+address+"?auth=login"), From: "palisade@example.com", Net: channeltest.Loopback()}
	_, _ = g.Send(t.Context(), channel.Message{ID: "m1", To: "bob@example.com", Text: "x"})
	if login, _ := done(); !strings.HasPrefix(login, "AUTH LOGIN") {
		t.Errorf("the login is %q", login)
	}
}

func TestWhatAMailServerRefuses(t *testing.T) {
	for refuse, permanent := range map[string]bool{
		"550 5.1.1 no such user": true, "554 5.7.1 relay access denied": false, "451 4.7.1 try again later": false,
		"550 5.1.0 sender rejected": false, "553 5.1.7 bad sender": false, "550 5.1.8 sender's domain not found": false,
		"550 5.1.10 null MX": true, "550 relay not permitted": false,
	} {
		address, done := mailServer{recipient: refuse}.serve(t)
		g := Server{URL: channeltest.URL(t, "smtp://"+address), From: "palisade@example.com", Net: channeltest.Loopback()}
		_, err := g.Send(t.Context(), channel.Message{ID: "m1", To: "bob@example.com", Text: "x"})
		done()
		if no := (*channel.RefusedError)(nil); err == nil || errors.As(err, &no) != permanent || !strings.Contains(err.Error(), refuse[:3]) {
			t.Errorf("%s: %v, want permanent %v", refuse, err, permanent)
		}
	}
}

// A server whose filter refuses the text of one message may accept the next message.
func TestAMailServerRefusesAText(t *testing.T) {
	for refuse, alone := range map[string]bool{"554 5.7.1 looks like spam": true, "552 5.3.4 too large": true,
		"451 4.3.0 the filter is down": false} {
		address, done := mailServer{recipient: "250 ok", text: refuse}.serve(t)
		g := Server{URL: channeltest.URL(t, "smtp://"+address), From: "palisade@example.com", Net: channeltest.Loopback()}
		_, err := g.Send(t.Context(), channel.Message{ID: "m1", To: "bob@example.com", Text: "x"})
		done()
		no := (*channel.RefusedError)(nil)
		goesOn := errors.As(err, &no) && no.Reaction == channel.GoOn
		if err == nil || goesOn != alone || !strings.Contains(err.Error(), refuse[:3]) {
			t.Errorf("%s: %v, want a refusal of this text alone: %v", refuse, err, alone)
		}
	}
}

// A server without encryption gets nothing, unless the URL has the scheme smtp+plain, which is for servers in one's own network.
func TestMailInClearIsForOwnNetworks(t *testing.T) {
	for scheme, sent := range map[string]bool{"smtp": false, "smtp+plain": true} {
		address, done := mailServer{clear: true, recipient: "250 ok"}.serve(t)
		g := Server{URL: channeltest.URL(t, scheme+"://"+address), From: "palisade@example.com", Net: channeltest.Loopback()}
		_, err := g.Send(t.Context(), channel.Message{ID: "m1", To: "bob@example.com", Text: "hello"})
		if _, data := done(); (err == nil) != sent || strings.Contains(data, "hello") != sent {
			t.Errorf("%s: %v, and the server has %q", scheme, err, data)
		}
	}
}
