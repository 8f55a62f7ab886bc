package move

import (
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/palisade/palisade/feature/move/internal/linktest"
	"github.com/palisade/palisade/feature/move/internal/migrate"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/httpapi/apitest"
)

// TestDNSLeadsToAnAddress sends an update to a server that checks its signature.
func TestDNSLeadsToAnAddress(t *testing.T) {
	const secret = "c2VjcmV0c2VjcmV0c2VjcmV0"
	socket, err := net.ListenPacket("udp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	got := make(chan string, 1)
	server := &dns.Server{PacketConn: socket, TsigSecret: map[string]string{"palisade.": secret}}
	server.MsgAcceptFunc = func(dns.Header) dns.MsgAcceptAction { return dns.MsgAccept } // the default refuses updates
	server.Handler = dns.HandlerFunc(func(w dns.ResponseWriter, r *dns.Msg) {
		answer := new(dns.Msg)
		answer.SetReply(r)
		if r.IsTsig() == nil || w.TsigStatus() != nil {
			answer.Rcode = dns.RcodeNotAuth
		} else {
			var text []string
			for _, rr := range r.Ns {
				text = append(text, strings.Join(strings.Fields(rr.String()), " "))
			}
			got <- strings.Join(text, "; ")
			answer.SetTsig("palisade.", dns.HmacSHA256, 300, int64(r.IsTsig().TimeSigned))
		}
		_ = w.WriteMsg(answer)
	})
	go func() { _ = server.ActivateAndServe() }()
	defer func() { _ = server.Shutdown() }()
	key := filepath.Join(t.TempDir(), "key")
	c := DNSConfig{Name: "{id}.vms.example.com", Server: socket.LocalAddr().String(), Zone: "vms.example.com", KeyFile: key}
	if err := c.validate(); err != nil {
		t.Fatal(err)
	}
	lead := func(with string) error {
		t.Helper()
		if err := os.WriteFile(key, []byte(with), 0o600); err != nil {
			t.Fatal(err)
		}
		return c.lead(t.Context(), "VM-1", netip.MustParseAddr("198.51.100.70"))
	}
	if err := lead("palisade " + secret + "\n"); err != nil {
		t.Fatal(err)
	}
	// A record of class 255 (ANY) deletes all A records of the name.
	if update, want := <-got, "vm-1.vms.example.com. 0 CLASS255 A; vm-1.vms.example.com. 60 IN A 198.51.100.70"; update != want {
		t.Errorf("the server is asked for %q, want %q", update, want)
	}
	if err := c.lead(t.Context(), "vm-1", netip.Addr{}); err != nil {
		t.Fatal(err)
	}
	if update, want := <-got, "vm-1.vms.example.com. 0 CLASS255 A"; update != want {
		t.Errorf("to remove the name, the server is asked for %q, want %q", update, want)
	}
	if err := lead("palisade b3RoZXI="); err == nil {
		t.Error("a wrong key is taken")
	}

	c = DNSConfig{Name: "{id}.example.com", Command: []string{"sh", "-c", `echo "$0 $1" > ` + key}}
	if err := c.lead(t.Context(), "vm-1", netip.MustParseAddr("198.51.100.70")); err != nil {
		t.Fatal(err)
	}
	if text, _ := os.ReadFile(key); string(text) != "vm-1.example.com 198.51.100.70\n" {
		t.Errorf("the command got %q", text)
	}
	for want, c := range map[string]DNSConfig{
		"name: is missing": {Command: []string{"x"}},
		"{id}":             {Name: "web.example.com", Command: []string{"x"}},
		"either":           {Name: "{id}.example.com"},
		"not in the zone":  {Name: "{id}.example.com", Server: "192.0.2.1:53", Zone: "example.org", KeyFile: "k"},
		"no port":          {Name: "{id}.example.com", Server: "192.0.2.1", Zone: "example.com", KeyFile: "k"},
	} {
		if err := c.validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", c, err, want)
		}
	}
}

// TestDNSFollowsTheVM checks the updates that the node n2 makes. After a move, the new node updates the VM's name, or the old one if the
// new one has not done it. When the registry has forgotten the VM, the name is removed, so that it does not lead to the next VM with the
// address.
func TestDNSFollowsTheVM(t *testing.T) {
	own, here, there := netip.MustParseAddr("192.0.2.7"), netip.MustParseAddr("198.51.100.65"), netip.MustParseAddr("203.0.113.65")
	for name, c := range map[string]struct {
		runsOn string // "": the registry does not know the VM
		move   migrate.Move
		link   netip.Addr    // the second address on the node where the VM runs
		age    time.Duration // of the end of the move
		want   []netip.Addr  // to which n2 points the name; the zero address removes it
	}{
		"arrived with a second address": {"n2", migrate.Move{From: "n1", To: "n2"}, there, 0, []netip.Addr{there}},
		"up to date":                    {"n2", migrate.Move{From: "n1", To: "n2", Second: there}, there, time.Hour, nil},
		"gone home by virsh":            {"n1", migrate.Move{From: "n1", To: "n2", Second: there}, netip.Addr{}, time.Hour, []netip.Addr{own}},
		"just moved home":               {"n1", migrate.Move{From: "n2", To: "n1", Second: there}, netip.Addr{}, 0, nil},
		"moved home, and n1 has no DNS": {"n1", migrate.Move{From: "n2", To: "n1", Second: there}, netip.Addr{}, time.Minute, []netip.Addr{own}},
		"moved on":                      {"n3", migrate.Move{From: "n2", To: "n3", Second: there}, here, time.Minute, []netip.Addr{here}},
		"forgotten":                     {"", migrate.Move{From: "n1", To: "n2", Second: there}, netip.Addr{}, time.Hour, []netip.Addr{{}}},
		"forgotten, without a name":     {"", migrate.Move{From: "n1", To: "n2"}, netip.Addr{}, time.Hour, nil},
		"of other nodes":                {"n3", migrate.Move{From: "n1", To: "n3"}, here, time.Hour, nil},
	} {
		f := apitest.New(t)
		now := time.Now()
		if c.runsOn != "" {
			f.RunVM("vm-1", "web", c.runsOn, own.String())
		}
		c.move.VM, c.move.State, c.move.Ended = "vm-1", migrate.Done, now.Add(-c.age)
		f.Apply(migrate.Moves.Put("vm-1", c.move, nil))
		l := linktest.LinkTo(7, c.runsOn, 1)
		l.VM = "vm-1"
		if c.link.IsValid() {
			l.Second = &state.Second{Address: c.link}
		}
		var got []netip.Addr
		for _, u := range updates("n2", f.View(), []state.StoredLink{l}, now) {
			got = append(got, u.address)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the name gets %v, want %v", name, got, c.want)
		}
	}
}
