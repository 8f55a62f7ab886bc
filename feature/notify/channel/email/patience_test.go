package email

import (
	"bufio"
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/feature/notify/channel/channeltest"
)

// slowMail plays a slow mail server. It waits before each answer: for the duration text after the text of the e-mail, and otherwise for at
// most the duration wait.
func slowMail(conn net.Conn, wait, text time.Duration) (greeted, to string) {
	defer conn.Close()
	say := func(after time.Duration, s string) {
		time.Sleep(after)
		_, _ = conn.Write([]byte(s + "\r\n"))
	}
	say(wait, "220 mail")
	for in := bufio.NewReader(conn); ; {
		line, err := in.ReadString('\n')
		if err != nil {
			return greeted, to
		}
		switch verb, rest, _ := strings.Cut(strings.TrimSpace(line), " "); verb {
		case "EHLO":
			greeted = rest
			say(wait, "250 mail")
		case "RCPT":
			to = rest
			say(wait, "250 ok")
		case "DATA":
			say(wait, "354 go on")
			for line != ".\r\n" && err == nil {
				line, err = in.ReadString('\n')
			}
			say(text, "250 queued as 17")
			text = time.Hour // for the farewell
		default:
			say(min(wait, text), "250 ok")
		}
	}
}

// TestASlowMailServerGetsOneMail: mail servers run filters before their greeting and after the text. A client that gives up earlier than
// RFC 5321 allows sends the e-mail again.
func TestASlowMailServerGetsOneMail(t *testing.T) {
	for _, c := range []struct {
		wait, text time.Duration
		hurry      bool
		sent       bool
	}{
		{answerTimeout - time.Second, textTimeout - time.Second, false, true},
		{answerTimeout + time.Second, 0, false, false},
		{0, textTimeout + time.Second, false, false},
		{channel.Timeout + time.Second, 0, true, false},
		{channel.Timeout - time.Second, textTimeout - time.Second, true, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			client, server := net.Pipe()
			done := make(chan [2]string)
			go func() {
				greeted, to := slowMail(server, c.wait, c.text)
				done <- [2]string{greeted, to}
			}()
			g := Server{URL: channeltest.URL(t, "smtp+plain://mail"), From: "palisade@bücher.example", Hurry: c.hurry}
			dial := func(context.Context) (net.Conn, error) { return client, nil }
			answer, err := g.send(t.Context(), channel.Message{ID: "m1", To: "ann@müller.example", Text: "x"}, dial)
			got := <-done
			if sent := err == nil && strings.Contains(answer, "queued as 17"); sent != c.sent {
				t.Errorf("a server that takes %s, and %s after the text: %q, %v", c.wait, c.text, answer, err)
			}
			if no := (*channel.RefusedError)(nil); errors.As(err, &no) {
				t.Errorf("a slow server has refused: %v", err)
			}
			if c.sent && (got[1] != "TO:<ann@xn--mller-kva.example>" || !strings.Contains(got[0], ".")) {
				t.Errorf("it was greeted by %q for %q", got[0], got[1])
			}
		})
	}
}

func TestTheGreetingHasAFullName(t *testing.T) {
	if got := greeting("palisade@bücher.example"); !strings.Contains(got, ".") {
		t.Errorf("%q is not a full name", got)
	}
}
