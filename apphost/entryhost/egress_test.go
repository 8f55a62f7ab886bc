package entryhost_test

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/entryhost"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/internal/testutil/nstest"
)

// listen accepts TCP connections in a namespace until the test ends.
func listen(t *testing.T, ns nstest.NS, address string) {
	t.Helper()
	if err := ns.Do(func() error {
		l, err := net.Listen("tcp", address)
		if err != nil {
			return err
		}
		t.Cleanup(func() { _ = l.Close() })
		go func() {
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				fmt.Fprint(c, c.RemoteAddr())
				_ = c.Close()
			}
		}()
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}

// reach returns those of the addresses to which a namespace can open a TCP connection.
func reach(t *testing.T, from nstest.NS, addresses ...string) string {
	t.Helper()
	reached := make([]string, len(addresses))
	var all sync.WaitGroup
	for i, a := range addresses {
		all.Go(func() {
			_ = from.Do(func() error {
				ctx, cancel := context.WithTimeout(t.Context(), 700*time.Millisecond)
				defer cancel()
				c, err := (&net.Dialer{FallbackDelay: -1}).DialContext(ctx, "tcp", a)
				if err != nil {
					return err
				}
				reached[i] = a + " "
				return c.Close()
			})
		})
	}
	all.Wait()
	return strings.TrimSpace(strings.Join(reached, ""))
}

func TestContainersReachTheInternetAndNothingElse(t *testing.T) {
	internet, front1, management, app, other := nstest.New(t), nstest.New(t), nstest.New(t), nstest.New(t), nstest.New(t)
	device, second := entryhost.Device("p1"), entryhost.Device("p2")
	front1.IP("link add pub type veth peer name wire netns " + internet.Name)
	front1.IP("link add mgm type veth peer name wire netns " + management.Name)
	front1.IP("link add " + device + " type veth peer name wg0 netns " + app.Name)
	front1.IP("link add " + second + " type veth peer name wg0 netns " + other.Name)
	for _, l := range []struct {
		ns      nstest.NS
		dev     string
		address string
	}{
		{front1, "pub", "198.51.100.10/24"}, {internet, "wire", "198.51.100.1/24"}, {internet, "wire", "10.30.0.9/24"},
		{internet, "lo", "203.0.113.80/32"},
		{internet, "lo", "203.0.113.53/32"}, {internet, "lo", "203.0.113.200/32"}, {front1, "mgm", "10.20.0.1/24"},
		{management, "wire", "10.20.0.5/24"},
		{front1, device, "10.77.1.1/24"}, {app, "wg0", "10.77.1.10/24"}, {front1, second, "10.77.2.1/24"}, {other, "wg0", "10.77.2.10/24"},
	} {
		l.ns.IP("link set " + l.dev + " up")
		l.ns.IP("addr add " + l.address + " dev " + l.dev)
	}
	front1.IP("route add default via 198.51.100.1")
	management.IP("route add default via 10.20.0.1")
	app.IP("route add default via 10.77.1.1")
	other.IP("route add default via 10.77.2.1")
	internet.IP("route add 10.20.0.0/24 via 198.51.100.10") // somebody on the wire who tries to use the front as a router
	internet.IP("route add 10.77.0.0/16 via 198.51.100.10")
	for _, address := range []string{"203.0.113.80:80", "203.0.113.80:25", "203.0.113.200:80", "203.0.113.53:53", "10.30.0.9:80"} {
		listen(t, internet, address)
	}
	listen(t, front1, ":80")
	listen(t, front1, ":22")
	listen(t, management, "10.20.0.5:80")
	listen(t, app, "10.77.1.10:5000")
	listen(t, other, "10.77.2.10:5000")

	egress := hostapi.Egress{
		DNS: netip.MustParseAddr("10.77.0.53"), Resolver: netip.MustParseAddr("203.0.113.53"), Rate: 1 << 20, Open: 100,
		Forbidden: []netip.Prefix{netip.MustParsePrefix("203.0.113.200/32")},
	}
	set := func(ways ...entryhost.Way) {
		t.Helper()
		if err := front1.Do(func() error { return entryhost.SetWays(t.Context(), ways, []string{":80"}) }); err != nil {
			t.Fatal(err)
		}
	}
	everything := []string{
		"203.0.113.80:80", "203.0.113.80:25", "203.0.113.200:80", "10.77.0.53:53", "10.30.0.9:80", "198.51.100.10:80", "198.51.100.10:22",
		"10.77.1.1:22", "10.20.0.5:80",
		"10.77.2.10:5000",
	}
	for range 2 { // the second time, the machine forwards already
		set(entryhost.Way{Device: device, Egress: egress}, entryhost.Way{Device: second, Egress: egress})
		if got, want := reach(t, app, everything...), "203.0.113.80:80 10.77.0.53:53 198.51.100.10:80"; got != want {
			t.Errorf("a container reaches %s; want %s", got, want)
		}
		if got := reach(t, internet, "10.20.0.5:80", "10.77.1.10:5000"); got != "" {
			t.Error("the front forwards packets from outside to", got)
		}
		if got := reach(t, front1, "10.77.1.10:5000"); got == "" {
			t.Error("the front does not reach the container")
		}
	}
	billed := func() uint64 {
		t.Helper()
		var sent map[netip.Addr]uint64
		if err := front1.Do(func() (err error) { sent, err = entryhost.Forwarded(t.Context()); return err }); err != nil {
			t.Fatal(err)
		}
		return sent[netip.MustParseAddr("10.77.1.10")]
	}
	if n := billed(); n < 200 {
		t.Errorf("two connections to the internet count as %d bytes", n)
	}
	egress.Blocked = true
	set(entryhost.Way{Device: device, Egress: egress})
	if got := reach(t, app, everything...); got != "" {
		t.Error("a blocked container reaches", got)
	}
	if n := billed(); n > 0 {
		t.Errorf("packets that were dropped count as %d bytes", n)
	}
	set()
	if err := front1.Do(func() error {
		if b, err := os.ReadFile("/proc/sys/net/ipv4/ip_forward"); err != nil || string(b) != "0\n" {
			return fmt.Errorf("the machine still forwards: %q %w", b, err)
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
}
