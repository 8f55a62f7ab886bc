package test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/feature/notify"
	"github.com/palisade/palisade/feature/notify/channel/postfixtest"
	"github.com/palisade/palisade/feature/notify/channel/smsctest"
	"github.com/palisade/palisade/internal/testutil/nstest"
)

// mailHost is the address of the host outside the fleet on which the mail server runs.
const mailHost = "10.90.0.254"

// post is a directory for mail and SMS servers, which run as other users.
type post struct{ dir string }

func newPost(t *testing.T) *post {
	t.Helper()
	p := &post{postfixtest.Dir(t)}
	for _, sub := range []string{"conf", "phone/outbox", "phone/sent", "phone/error", "phone/inbox", "phone/device"} {
		if err := os.MkdirAll(p.path(sub), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	p.certify(t)
	return p
}

func (p *post) path(name string) string { return filepath.Join(p.dir, name) }

func (p *post) write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(p.path(name), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// certify makes the certificate of the mail server, which signs itself.
func (p *post) certify(t *testing.T) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "mail"}, IPAddresses: []net.IP{net.ParseIP(mailHost)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	p.write(t, "cert.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})))
	p.write(t, "key.pem", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})))
}

// startPostfix starts a mail server outside of the fleet. It puts all mail to example.com into one mailbox.
func (p *post) startPostfix(t *testing.T, l *lab, settings ...string) *postfixtest.Server {
	t.Helper()
	s := &postfixtest.Server{
		Dir: p.dir, Address: mailHost + ":587",
		Settings: fmt.Sprintf(`virtual_mailbox_maps = static:all/
smtpd_tls_cert_file = %[1]s/cert.pem
smtpd_tls_key_file = %[1]s/key.pem
smtpd_tls_security_level = encrypt
%[2]s`, p.dir, strings.Join(settings, "\n")),
		Command: func(ctx context.Context, argv ...string) (*exec.Cmd, error) {
			return l.Command(ctx, fleet.Outside, argv...)
		},
	}
	s.Start(t)
	return s
}

// startPhone starts gammu-smsd with a simulated phone, which is a directory.
func (p *post) startPhone(t *testing.T) {
	t.Helper()
	p.write(t, "conf/gammu", fmt.Sprintf(`[gammu]
model = dummy
connection = none
device = %[1]s/device
[smsd]
service = files
logfile = %[1]s/log
inboxpath = %[1]s/inbox/
outboxpath = %[1]s/outbox/
sentsmspath = %[1]s/sent/
errorsmspath = %[1]s/error/
transmitformat = auto
commtimeout = 1
debuglevel = 1
`, p.path("phone")))
	// Gammu writes its log in the locale's character set.
	nstest.Run(t, exec.CommandContext(context.WithoutCancel(t.Context()), "env", "LC_ALL=C.UTF-8", "gammu-smsd", "-c", p.path("conf/gammu")))
}

// startSMSC starts the SMPP server of a provider outside the fleet.
func (l *lab) startSMSC(t *testing.T) *smsctest.Server {
	t.Helper()
	var listener net.Listener
	err := (nstest.NS{Name: l.Prefix + "-n0"}).Do(func() (err error) {
		listener, err = net.Listen("tcp", mailHost+":2775")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return smsctest.Serve(t, listener)
}

// must runs a palisade command on a node, and ends the test if the command fails.
func (l *lab) must(t *testing.T, node fleet.Node, args ...string) string {
	t.Helper()
	out, err := l.cli(t, node, args...)
	if err != nil {
		t.Fatalf("palisade %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// TestMessagesArriveOnce: a guest sends spam while the mail server is down. The leader that has decided to send a message about it is
// killed before the server starts, and the next leader must send that message once. Then one SMS is sent by a phone at a node, and one by a
// provider.
func TestMessagesArriveOnce(t *testing.T) {
	t.Parallel()
	p := newPost(t)
	l := newLab(t, fleet.Options{GuestsPerNode: 1, AgentEnv: []string{"SSL_CERT_FILE=" + p.path("cert.pem")},
		Config: fmt.Sprintf(
			"[sense]\ncounters = \"tc\"\n[notify]\nallow = [\"10.90.0.0/16\"]\nphone_dir = %q\n", p.path("phone"))})
	node, leader := l.follower(t)
	n, err := l.Node(node)
	if err != nil {
		t.Fatal(err)
	}
	l.must(t, n, "notify", "channels", "set", "mail", "smtp://"+mailHost, "--from", "palisade@example.com")
	l.must(t, n, "notify", "recipients", "set", "ann", "--email", "ann@example.com", "--language", "ru")
	l.must(t, n, "notify", "rules", "set", "spam", "--events", "incident:mail", "--to", "ann")

	l.connects(t, "guest1", "guest2", 25, "0.02")
	waits := func(state string) func() error {
		return func() error {
			var messages notify.Messages
			if err := l.Call(t.Context(), node, "GET", "/v1/notify/messages", nil, &messages); err != nil {
				return err
			}
			if len(messages.Items) != 1 || messages.Items[0].State != state || state == "waiting" && messages.Items[0].Problem == "" {
				return fmt.Errorf("the messages are %+v", messages.Items)
			}
			return nil
		}
	}
	l.Eventually(t, "the message waits for the mail server", waits("waiting"))
	if err := l.KillAgent(t.Context(), leader, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	server := p.startPostfix(t, l)
	l.Eventually(t, "the next leader sends it", waits("sent"))
	l.Eventually(t, "it is in the mailbox", func() error {
		if got := server.Mails(t); len(got) != 1 || !strings.HasPrefix(got[0], "спам: ВМ guest1") {
			return fmt.Errorf("the mails are %q", got)
		}
		return nil
	})

	p.startPhone(t)
	l.must(t, n, "notify", "channels", "set", "phone", "gammu://"+node)
	l.must(t, n, "notify", "recipients", "set", "ivan", "--sms", "+79161234567", "--language", "ru")
	if out := l.must(t, n, "notify", "test", "ivan"); !strings.Contains(out, "sent by phone: sent by the phone") {
		t.Errorf("palisade notify test prints %q", out)
	}
	if log, err := os.ReadFile(p.path("phone/log")); err != nil ||
		!strings.Contains(string(log), `Found 1 sms to "+79161234567" with text "Это проверка уведомлений Palisade." cod 1`) {
		t.Errorf("the phone did not send the text in Unicode: %v\n%s", err, log)
	}
	l.must(t, n, "notify", "channels", "rm", "phone")
	provider := l.startSMSC(t)
	l.must(t, n, "notify", "channels", "set", "provider", "smpp://palisade:pass@"+mailHost, "--from", "Palisade")
	if out := l.must(t, n, "notify", "test", "ivan"); !strings.Contains(out, "sent by provider: message id id1") {
		t.Errorf("palisade notify test prints %q", out)
	}
	if got := provider.Texts()["79161234567"]; got != "Это проверка уведомлений Palisade." {
		t.Errorf("the provider took %q", got)
	}
	if out, err := l.cli(t, n, "notify", "test", "ann"); err != nil || !strings.Contains(string(out), "queued as") {
		t.Errorf("palisade notify test prints %q, %v", out, err)
	}
	l.Eventually(t, "the test message is in the mailbox", func() error {
		if got := server.Mails(t); len(got) != 2 {
			return fmt.Errorf("the mails are %q", got)
		}
		return nil
	})
}
