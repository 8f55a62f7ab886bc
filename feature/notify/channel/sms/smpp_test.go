package sms

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/linxGnu/gosmpp/data"

	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/feature/notify/channel/channeltest"
	"github.com/palisade/palisade/feature/notify/channel/smsctest"
)

// smsc is an SMPP server on the loopback.
type smsc struct {
	*smsctest.Server
	net.Listener
}

func newSMSC(t *testing.T) smsc {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return smsc{smsctest.Serve(t, l), l}
}

func (s smsc) gateway(t *testing.T, password string) *Provider {
	return &Provider{URL: channeltest.URL(t, "smpp://palisade:"+password+"@"+s.Addr().String()), From: "Palisade", Net: channeltest.Loopback()}
}

func TestSMSBySMPP(t *testing.T) {
	for name, c := range map[string]struct {
		text, want string
		parts      int
	}{
		"short":          {text: "VM shop: mass mailing {1} €", parts: 1},
		"long":           {text: strings.Repeat("0123456789", 20), parts: 2},
		"Cyrillic":       {text: strings.Repeat("я", 70), parts: 1},
		"long, Cyrillic": {text: strings.Repeat("Рассылка, ", 20), parts: 3},
		"160 characters": {text: strings.Repeat("0123456789", 16), parts: 1},
		"161 characters": {text: strings.Repeat("0123456789", 16) + "x", parts: 2},
		"umlauts":        {text: strings.Repeat("Müller & Söhne, café", 8), parts: 1},
		"braces":         {text: strings.Repeat("x", 152) + strings.Repeat("{€}", 3), parts: 2},
		"accents":        {text: strings.Repeat("ê", 71), parts: 2},
		"emoji":          {text: "магазин 🌼", want: "магазин ?", parts: 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSMSC(t)
			answer, err := s.gateway(t, "pass").Send(t.Context(), channel.Message{To: "+79161234567", Text: c.text})
			if err != nil || !strings.HasPrefix(answer, "message id id1") {
				t.Fatalf("%q, %v", answer, err)
			}
			if c.want == "" {
				c.want = c.text
			}
			parts, from := s.Parts()
			if got := s.Texts()["79161234567"]; got != c.want || parts != c.parts || from != "Palisade" {
				t.Errorf("%q in %d parts from %s, want %q in %d", got, parts, from, c.want, c.parts)
			}
		})
	}
}

// TestAnAccountWithOneSession: messages that are due at the same time must share the only session of the account. If each opened its own,
// all but one would fail, and be delayed by the pause after a failure.
func TestAnAccountWithOneSession(t *testing.T) {
	s := newSMSC(t)
	s.First = []data.CommandStatusType{data.ESME_RTHROTTLED}
	var sessions Sessions
	var all sync.WaitGroup
	const people = 5
	for i := range people {
		all.Go(func() {
			g := s.gateway(t, "pass")
			g.Sessions = &sessions
			if _, err := g.Send(t.Context(), channel.Message{To: fmt.Sprint("+", i), Text: "x"}); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	if got := len(s.Texts()); got != people || s.Logins() != 1 {
		t.Errorf("%d of %d people were told in %d sessions", got, people, s.Logins())
	}
}

// A provider whose default alphabet is Latin-1 would misread a text in the GSM alphabet.
func TestAProviderWithLatin1(t *testing.T) {
	for text, want := range map[string]string{"shop_1 @ Köln": "shop_1 @ K\xf6ln", "ê": "\x00\xea"} {
		if _, got := parts(text, true); len(got) != 1 || string(got[0]) != want {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}

// Many accounts may send only one part a second. A long SMS arrives complete all the same, and no part of it twice.
func TestAThrottledPartIsSubmittedAgain(t *testing.T) {
	s := newSMSC(t)
	s.First = []data.CommandStatusType{data.ESME_ROK, data.ESME_RTHROTTLED, data.ESME_RMSGQFUL}
	text := strings.Repeat("0123456789", 20)
	if _, err := s.gateway(t, "pass").Send(t.Context(), channel.Message{To: "+1", Text: text}); err != nil {
		t.Fatal(err)
	}
	if parts, _ := s.Parts(); parts != 2 || s.Texts()["1"] != text {
		t.Errorf("%d parts arrived: %q", parts, s.Texts()["1"])
	}
}

// If the time for an attempt ends while the server still throttles, the error says so.
func TestAnSMSCThrottlesForTooLong(t *testing.T) {
	s := newSMSC(t)
	s.First, s.Status = []data.CommandStatusType{data.ESME_ROK}, data.ESME_RTHROTTLED
	ctx, cancel := context.WithTimeout(t.Context(), 5*throttlePause/2)
	defer cancel()
	if _, err := s.gateway(t, "pass").Send(ctx, channel.Message{To: "+1", Text: strings.Repeat("0123456789", 20)}); !errors.Is(err,
		errThrottled) {
		t.Errorf("the error is %v, want %v", err, errThrottled)
	}
}

func TestWhatAnSMSCRefuses(t *testing.T) {
	s := newSMSC(t)
	no := (*channel.RefusedError)(nil)
	if _, err := s.gateway(t, "wrong").Send(t.Context(), channel.Message{To: "+1", Text: "x"}); err == nil || errors.As(err, &no) ||
		!strings.Contains(err.Error(), "assword") {
		t.Errorf("a wrong password: %v", err)
	}
	s.Status = data.ESME_RTHROTTLED
	if _, err := s.gateway(t, "pass").Send(t.Context(), channel.Message{To: "+1", Text: "x"}); err == nil || errors.As(err, &no) {
		t.Errorf("too many messages: %v", err)
	}
	s.Status = data.ESME_RINVDSTADR
	if _, err := s.gateway(t, "pass").Send(t.Context(), channel.Message{To: "+1", Text: "x"}); !errors.As(err, &no) {
		t.Errorf("a wrong number: %v", err)
	}
	s.Status = data.ESME_RSUBMITFAIL
	if _, err := s.gateway(t, "pass").Send(t.Context(), channel.Message{To: "+1", Text: "x"}); !errors.As(err, &no) ||
		no.Reaction != channel.GoOn {
		t.Errorf("a text that a filter refuses: %v", err)
	}
	if took := s.Texts(); len(took) > 0 {
		t.Errorf("it took %v", took)
	}
	_ = s.Close()
	if _, err := s.gateway(t, "pass").Send(t.Context(), channel.Message{To: "+1", Text: "x"}); err == nil || errors.As(err, &no) {
		t.Errorf("nothing listens: %v", err)
	}
}
