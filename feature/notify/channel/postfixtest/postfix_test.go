package postfixtest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/feature/notify/channel/channeltest"
	"github.com/palisade/palisade/feature/notify/channel/email"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

const address = "127.0.0.1:25"

// postfix is a server in a network namespace of its own, where port 25 is free.
type postfix struct {
	Server
	ns nstest.NS
}

// start starts a server that knows ann@example.com.
func start(t *testing.T, settings string) *postfix {
	t.Helper()
	p := &postfix{ns: nstest.New(t)}
	p.ns.IP("link set lo up")
	p.Server = Server{
		Dir: Dir(t), Address: address, Settings: "virtual_mailbox_maps = inline:{ann@example.com=all/}\n" + settings,
		Command: func(ctx context.Context, argv ...string) (*exec.Cmd, error) {
			return exec.CommandContext(ctx, "ip", append([]string{"netns", "exec", p.ns.Name}, argv...)...), nil
		},
	}
	p.Start(t)
	wait.Succeeds(t, "Postfix listens", func() error {
		return p.ns.Do(func() error {
			conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
			if err != nil {
				return err
			}
			return conn.Close()
		})
	})
	return p
}

// send sends an e-mail as Palisade does.
func (p *postfix) send(t *testing.T, to string) (answer string, err error) {
	t.Helper()
	s := &email.Server{URL: channeltest.URL(t, "smtp+plain://"+address), From: "palisade@example.org", Net: channeltest.Loopback()}
	err = p.ns.Do(func() (err error) {
		answer, err = s.Send(t.Context(), channel.Message{ID: "m1", At: time.Now(), To: to, Subject: "Атака на shop", Text: "one\n.\ntwo\n"})
		return err
	})
	return answer, err
}

// arrives waits until the mailbox has one e-mail.
func (p *postfix) arrives(t *testing.T) {
	t.Helper()
	wait.Until(t, "an e-mail arrives", func() bool { return len(p.Mails(t)) > 0 })
	if got := p.Mails(t); !slices.Equal(got, []string{"Атака на shop"}) {
		t.Errorf("the mailbox has %q", got)
	}
}

func TestSlowPostfixTakesAMailAndRefusesAnUnknownRecipient(t *testing.T) {
	p := start(t, "")
	if answer, err := p.send(t, "ann@example.com"); err != nil || !strings.Contains(answer, "queued as") {
		t.Fatalf("%q, %v", answer, err)
	}
	p.arrives(t)
	_, err := p.send(t, "bob@example.com")
	no := (*channel.RefusedError)(nil)
	if !errors.As(err, &no) || no.Reaction != channel.GiveUp || !strings.Contains(no.Answer, "550") || !strings.Contains(no.Answer, "5.1.1") {
		t.Errorf("an unknown recipient: %v", err)
	}
	if _, err = p.send(t, "ann@example.net"); err == nil || errors.As(err, new(*channel.RefusedError)) {
		t.Errorf("a server that does not relay says nothing about the recipient: %v", err)
	}
}

// TestSlowPostfixGreetsLate: a server lets suspicious clients wait for its greeting. A client that does not wait is rejected, or has to
// send its e-mail again.
func TestSlowPostfixGreetsLate(t *testing.T) {
	const wait = 12 * time.Second
	p := start(t, fmt.Sprintf("smtpd_delay_reject = no\nsmtpd_client_restrictions = sleep %d", int(wait.Seconds())))
	begin := time.Now()
	answer, err := p.send(t, "ann@example.com")
	if err != nil || !strings.Contains(answer, "queued as") || time.Since(begin) < wait {
		t.Errorf("after %s: %q, %v", time.Since(begin), answer, err)
	}
	p.arrives(t)
}
