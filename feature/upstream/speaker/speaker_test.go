package speaker

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/osrg/gobgp/v4/pkg/packet/bgp"

	"github.com/palisade/palisade/feature/upstream/routertest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

const blackhole = 65535<<16 | 666

func password(text string) func() (string, error) { return func() (string, error) { return text, nil } }

// speak runs a speaker until the test ends, or stop is called.
func speak(t *testing.T, o Options) (s *Speaker, stop func()) {
	t.Helper()
	o.Log, o.Communities = slog.New(slog.DiscardHandler), []uint32{blackhole}
	if o.Password == nil {
		o.Password = password("")
	}
	s = New(o)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); _ = s.Run(ctx) }()
	stop = func() { cancel(); <-done }
	t.Cleanup(stop)
	return s, stop
}

// has waits until a router has exactly these routes.
func has(t *testing.T, r *routertest.Router, want ...string) {
	t.Helper()
	var got string
	if !wait.Reached(func() bool { got = r.Routes(); return got == strings.Join(want, "\n") }) {
		t.Fatalf("the router has\n%s\nwant\n%s", got, strings.Join(want, "\n"))
	}
}

// receipts returns the receipts as text: "had" for a route that the peer has.
func receipts(s *Speaker) string {
	var lines []string
	for _, r := range s.Receipts() {
		text := r.Why
		if !r.At.IsZero() {
			text = "had"
		}
		lines = append(lines, r.Route.String()+": "+text)
	}
	return strings.Join(lines, "\n")
}

var v4, v6 = netip.MustParseAddr("203.0.113.7"), netip.MustParseAddr("2001:db8::7")

func TestRoutesComeAndGo(t *testing.T) {
	r := routertest.New(t, routertest.Options{AS: 4200000001, FlowSpec: true, Password: "s3cret"})
	s, stop := speak(t, Options{
		Peer: r.Addr, PeerAS: routertest.AS, LocalAS: 4200000001, Password: password("s3cret"),
		NextHop4: netip.MustParseAddr("192.0.2.66"), NextHop6: netip.MustParseAddr("100::1"),
	})
	s.Announce([]Route{
		{To: v4}, {To: v6}, {To: v4, Protocol: 17}, {To: v4, Protocol: 17, First: 53, Last: 53}, {To: v6, Protocol: 6, First: 100, Last: 200},
	})
	const (
		path    = ", origin: IGP, as_path: 4200000001"
		discard = path + ", local_pref: 100, ext_community: (generic, 0x80060000, 0x0)" // a traffic rate of 0, RFC 8955
		route6  = "2001:db8::7/128" + path + ", next_hop: 100::1, local_pref: 100, community: (65535,666)"
	)
	has(t, r,
		route6,
		"203.0.113.7/32"+path+", next_hop: 192.0.2.66, local_pref: 100, community: (65535,666)",
		"flow4 { dst 203.0.113.7/32; proto 17; dport 53; }"+discard,
		"flow4 { dst 203.0.113.7/32; proto 17; }"+discard,
		"flow6 { dst 2001:db8::7/128; next header 6; dport 100..200; }"+discard)
	const all = "2001:db8::7/128: had\n2001:db8::7/128 tcp/100-200: had\n" +
		"203.0.113.7/32: had\n203.0.113.7/32 udp: had\n203.0.113.7/32 udp/53: had"
	wait.Until(t, "the router has acknowledged all", func() bool { return receipts(s) == all })
	s.Announce([]Route{{To: v4, Protocol: 17}})
	has(t, r, "flow4 { dst 203.0.113.7/32; proto 17; }"+discard)
	s.Announce(nil)
	has(t, r)
	if got := receipts(s); got != "" {
		t.Errorf("after the withdrawal there are receipts:\n%s", got)
	}
	s.Announce([]Route{{To: v6}})
	has(t, r, route6)
	stop()
	has(t, r)
}

// TestAPeerThatTakesLess has a peer without FlowSpec, and no next hop for IPv6. The peer is in the same AS, so the path is empty.
func TestAPeerThatTakesLess(t *testing.T) {
	r := routertest.New(t, routertest.Options{AS: routertest.AS})
	s, _ := speak(t, Options{Peer: r.Addr, PeerAS: routertest.AS, LocalAS: routertest.AS})
	s.Announce([]Route{{To: v4}, {To: v6}, {To: v4, Protocol: 17}})
	has(t, r, "203.0.113.7/32, origin: IGP, as_path:, next_hop: 127.0.0.1, local_pref: 200, community: (65535,666)")
	const want = "2001:db8::7/128: there is no next hop for IPv6\n" +
		"203.0.113.7/32: had\n203.0.113.7/32 udp: the peer has not negotiated FlowSpec for IPv4"
	wait.Until(t, "all receipts are there", func() bool { return receipts(s) == want })
	s.Announce(nil)
	has(t, r)
}

// TestWhyThereIsNoSession: what an administrator reads must name the cause.
func TestWhyThereIsNoSession(t *testing.T) {
	router := func(local string) netip.AddrPort {
		return routertest.New(t, routertest.Options{AS: 65001, Local: local}).Addr
	}
	for _, c := range []struct {
		peer        netip.AddrPort
		theirs, own uint32
		want        string
	}{
		{router("::1"), routertest.AS, 65001, ""},
		{router("127.0.0.1"), 64999, 65001, "the peer is in AS 64500, and the configuration says 64999"},
		{router("127.0.0.1"), routertest.AS, 65002, "the peer ended the session: "},
		{netip.MustParseAddrPort("127.0.0.1:1"), 1, 2, "connection refused"},
	} {
		s, stop := speak(t, Options{Peer: c.peer, PeerAS: c.theirs, LocalAS: c.own})
		s.Announce([]Route{{To: v4}})
		wait.Until(t, "a session, or the reason: "+c.want, func() bool {
			since, why := s.Session()
			return since.IsZero() == (c.want != "") && strings.Contains(why, c.want)
		})
		if c.want != "" && !strings.Contains(receipts(s), c.want) {
			t.Errorf("the receipt does not name the reason %q:\n%s", c.want, receipts(s))
		}
		stop()
	}
}

// TestASilentPeerDoesNotKeepTheAgent: the speaker ends at once, also while it waits for the peer's first message.
func TestASilentPeerDoesNotKeepTheAgent(t *testing.T) {
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, stop := speak(t, Options{Peer: l.Addr().(*net.TCPAddr).AddrPort(), PeerAS: 64500, LocalAS: 65001})
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Read(make([]byte, 1)); err != nil { // the speaker has sent its OPEN
		t.Fatal(err)
	}
	begin := time.Now()
	// real time: the peer sees the same if the speaker ends only after openTimeout, and a TCP socket can't run in virtual time.
	if stop(); time.Since(begin) > openTimeout/2 {
		t.Errorf("it took %s to end", time.Since(begin))
	}
}

// TestAPeerWithoutAHoldTimeIsRefused: it would never forget the routes of a node that has failed.
func TestAPeerWithoutAHoldTimeIsRefused(t *testing.T) {
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	open, err := bgp.NewBGPOpenMessage(64500, 0, netip.MustParseAddr("192.0.2.1"), nil)
	if err != nil {
		t.Fatal(err)
	}
	data, err := open.Serialize()
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		if c, err := l.Accept(); err == nil {
			_, _ = c.Write(data)
			_, _ = io.Copy(io.Discard, c)
			_ = c.Close()
		}
	}()
	s, _ := speak(t, Options{Peer: l.Addr().(*net.TCPAddr).AddrPort(), PeerAS: 64500, LocalAS: 65001})
	wait.Until(t, "the session is refused", func() bool { _, why := s.Session(); return strings.Contains(why, "hold time of 0 s") })
}
