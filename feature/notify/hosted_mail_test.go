package notify

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/textproto"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"
)

// TestMain makes the certificate of httptest a system root, because channels trust only those.
func TestMain(m *testing.M) {
	s := httptest.NewTLSServer(nil)
	s.Close()
	f, err := os.CreateTemp("", "palisade-roots-")
	if err == nil {
		err = cmp.Or(pem.Encode(f, &pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}), f.Close(), os.Setenv("SSL_CERT_FILE", f.Name()))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	_ = os.Remove(f.Name())
	os.Exit(code)
}

// hostedMail imitates a mail provider: a token endpoint, and an SMTP server that takes three connections and only the newest token.
type hostedMail struct {
	url, tokenURL string

	mu          sync.Mutex
	grants      []url.Values // requests for tokens
	token       string
	lifetime    int    // of tokens, in seconds
	expired     bool   // the client secret is refused
	reply       string // to a mail's text, instead of 250
	open, peak  int
	mailsQueued int
}

func newHostedMail(t *testing.T) *hostedMail {
	t.Helper()
	h := &hostedMail{lifetime: 3600}
	endpoint := httptest.NewTLSServer(http.HandlerFunc(h.issue))
	t.Cleanup(endpoint.Close)
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: endpoint.TLS.Certificates})
	if err != nil {
		t.Fatal(err)
	}
	h.url, h.tokenURL = "smtps://"+l.Addr().String(), endpoint.URL
	var running sync.WaitGroup
	running.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			running.Go(func() { h.converse(conn) })
			context.AfterFunc(t.Context(), func() { _ = conn.Close() }) // the sender keeps idle connections
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		running.Wait()
	})
	return h
}

func (h *hostedMail) locked(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f()
}

// channel returns a channel to this provider. Without credentials, it has those of Microsoft 365.
func (h *hostedMail) channel(credentials map[string]string) Gateway {
	if credentials == nil {
		credentials = map[string]string{"tenant_id": "t1", "client_id": "app", "client_secret": "canary-secret"}
	}
	credentials["token_uri"] = h.tokenURL
	text, _ := json.Marshal(credentials)
	return Gateway{URL: h.url, From: "alerts@example.com", OAuth: string(text)}
}

func (h *hostedMail) issue(w http.ResponseWriter, r *http.Request) {
	h.mu.Lock()
	defer h.mu.Unlock()
	secret := r.PostFormValue("client_secret")
	h.grants = append(h.grants, r.PostForm)
	w.Header().Set("Content-Type", "application/json")
	if h.expired {
		w.WriteHeader(http.StatusUnauthorized)
		fmt.Fprintf(w, `{"error":"invalid_client","error_description":"%s has expired"}`, secret)
		return
	}
	h.token = fmt.Sprint("canary-token-", len(h.grants))
	fmt.Fprintf(w, `{"access_token":%q,"token_type":"Bearer","expires_in":%d}`, h.token, h.lifetime)
}

func (h *hostedMail) converse(conn net.Conn) {
	defer conn.Close()
	h.locked(func() {
		h.open++
		h.peak = max(h.peak, h.open)
	})
	leave := sync.OnceFunc(func() { h.locked(func() { h.open-- }) })
	defer leave()
	client := textproto.NewConn(conn)
	for reply := "220 ready"; client.PrintfLine("%s", reply) == nil; {
		command, err := client.ReadLine()
		if command == "DATA" && client.PrintfLine("354 go on") == nil {
			_, err = client.ReadDotBytes()
		}
		if err != nil {
			return
		}
		if command == "QUIT" {
			leave() // before the reply, after which the client may connect again
		}
		reply = h.replyTo(command)
	}
}

func (h *hostedMail) replyTo(command string) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch verb, argument, _ := strings.Cut(command, " "); {
	case verb == "QUIT":
		return "221 bye"
	case h.open > 3:
		return "432 4.3.2 Concurrent connections limit exceeded"
	case verb == "EHLO":
		return "250-mail\r\n250 AUTH LOGIN XOAUTH2"
	case verb == "AUTH":
		login, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(argument, "XOAUTH2 "))
		if string(login) != "user=alerts@example.com\x01auth=Bearer "+h.token+"\x01\x01" {
			return fmt.Sprintf("535 5.7.3 refused: %q", login)
		}
		return "235 welcome"
	case strings.HasPrefix(argument, "TO:<unknown@"):
		return "550 5.1.1 " + argument + ": user unknown"
	case strings.HasPrefix(argument, "TO:<deferred@"):
		return "450 4.1.2 " + argument + ": domain not found"
	case verb == "DATA" && h.reply != "":
		return h.reply
	case verb == "DATA":
		h.mailsQueued++
	}
	return "250 ok"
}
