package domain_test

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/palisade/palisade/feature/apps/domain"
	"github.com/palisade/palisade/internal/testutil/wait"
)

const secret = "c2VjcmV0IHNlY3JldCBzZWNyZXQ="

// zone is a name server for example.net that takes updates with a key.
type zone struct {
	lock sync.Mutex
	txt  []string
}

func (z *zone) ServeDNS(w dns.ResponseWriter, q *dns.Msg) {
	z.lock.Lock()
	defer z.lock.Unlock()
	m := new(dns.Msg)
	m.SetReply(q)
	switch {
	case q.Opcode != dns.OpcodeUpdate && q.Question[0].Qtype == dns.TypeSOA:
		soa, _ := dns.NewRR("example.net. 60 IN SOA ns.example.net. admin.example.net. 1 60 60 60 60")
		m.Ns = []dns.RR{soa}
	case q.Opcode != dns.OpcodeUpdate:
	case q.IsTsig() == nil || w.TsigStatus() != nil || q.Question[0].Name != "example.net.":
		m.Rcode = dns.RcodeRefused
	default:
		for _, rr := range q.Ns {
			text := rr.Header().Name + " " + strings.Join(rr.(*dns.TXT).Txt, "")
			z.txt = slices.DeleteFunc(z.txt, func(t string) bool { return t == text })
			if rr.Header().Class == dns.ClassINET {
				z.txt = append(z.txt, text)
			}
		}
		m.SetTsig(q.IsTsig().Hdr.Name, dns.HmacSHA256, 300, int64(q.IsTsig().TimeSigned))
	}
	_ = w.WriteMsg(m)
}

func TestAnUpdateOfDNSNeedsItsKey(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	z := &zone{}
	s := &dns.Server{Listener: l, Handler: z, TsigSecret: map[string]string{"palisade.": secret},
		MsgAcceptFunc: func(dns.Header) dns.MsgAcceptAction { return dns.MsgAccept }}
	go func() { _ = s.ActivateAndServe() }()
	defer func() { _ = s.Shutdown() }()
	file := filepath.Join(t.TempDir(), "key")
	key := func(secret string) {
		text := "key \"palisade\" {\n\talgorithm hmac-sha256;\n\tsecret \"" + secret + "\";\n};\n"
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	server := &domain.Server{Address: l.Addr().String(), KeyFile: file}
	const name = "_acme-challenge.apps.example.net."
	key("b3RoZXI=")
	if err := server.Set(t.Context(), name, "proof"); err == nil || len(z.txt) > 0 {
		t.Error("a wrong key changes the zone:", err)
	}
	key(secret)
	if err := server.Set(t.Context(), name, "proof"); err != nil || !slices.Equal(z.txt, []string{name + " proof"}) {
		t.Errorf("the zone has %q (%v)", z.txt, err)
	}
	if server.Remove(t.Context(), name, "proof"); len(z.txt) > 0 {
		t.Errorf("the zone still has %q", z.txt)
	}
}

// TestACommandEndsInTime: the program that a script has started keeps the script's output open.
func TestACommandEndsInTime(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	// The program runs until the test's directory is removed.
	command := domain.Command{"/bin/sh", "-c", `while [ -d "$0" ]; do sleep 0.1; done & wait`, t.TempDir()}
	ended := make(chan error, 1)
	go func() { ended <- command.Set(ctx, "_acme-challenge.example.net.", "proof") }()
	if wait.Receive(t, "the command ends before its program", ended) == nil {
		t.Error("a command that timed out has succeeded")
	}
}

func TestNamesOfHosts(t *testing.T) {
	for text, want := range map[string]string{
		"WWW.Example.org.": "www.example.org", "магазин.example": "xn--80aairftm.example",
		"shop": "", "192.0.2.1": "", "*.example.org": "", "a b.example": "", "": "", "x..example": "", "https://example.org": "",
	} {
		if got, err := domain.Name(text); got != want || (err == nil) != (want != "") {
			t.Errorf("%q: %q (%v), want %q", text, got, err, want)
		}
	}
}
