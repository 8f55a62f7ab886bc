package placement

import (
	"bufio"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/tunnel"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// testProxy is a front that leads to an "internet" whose only server says the front's name and then nothing more.
func testProxy(t *testing.T, name string, host nstest.NS, number int, back hostapi.Key) hostapi.FrontPeer {
	t.Helper()
	ns := nstest.New(t)
	wire := fmt.Sprintf("wire%d", number)
	host.IP(fmt.Sprintf("link add %s type veth peer name pub netns %s", wire, ns.Name))
	host.IP(fmt.Sprintf("addr add 192.0.2.%d/30 dev %s", 4*number+2, wire))
	host.IP("link set " + wire + " up")
	for _, line := range []string{fmt.Sprintf("addr add 192.0.2.%d/30 dev pub", 4*number+1), "link set pub up", "link set lo up",
		"addr add 203.0.113.80/32 dev lo"} {
		ns.IP(line)
	}
	key, err := hostapi.NewPrivateKey()
	if err != nil {
		t.Fatal(err)
	}
	address := netip.AddrFrom4([4]byte{10, 77, 1, byte(number)})
	if err := ns.Do(func() error {
		link, err := tunnel.Open(tunnel.Options{Name: "app", Key: key, Port: 51820,
			Addresses: []netip.Prefix{netip.PrefixFrom(address, 24)}, Log: slog.Default()})
		if err != nil {
			return err
		}
		t.Cleanup(link.Close)
		if err := link.SetPeers([]tunnel.Peer{{Key: back, Allowed: []netip.Prefix{netip.MustParsePrefix("10.77.1.10/32")}}}); err != nil {
			return err
		}
		l, err := net.Listen("tcp", "203.0.113.80:80")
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
				fmt.Fprintln(c, name) // the connection stays open
			}
		}()
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return hostapi.FrontPeer{
		ID: name, Key: hostapi.Public(key), Endpoint: netip.MustParseAddrPort(fmt.Sprintf("192.0.2.%d:51820", 4*number+1)),
		Addresses: []netip.Addr{address},
	}
}

// call connects to the internet from a container. It returns the connection and the name of the front that leads there.
func call(t *testing.T, container nstest.NS) (net.Conn, string) {
	t.Helper()
	var c net.Conn
	if err := container.Do(func() (err error) {
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		defer cancel()
		c, err = (&net.Dialer{}).DialContext(ctx, "tcp", "203.0.113.80:80")
		return err
	}); err != nil {
		return nil, ""
	}
	t.Cleanup(func() { _ = c.Close() })
	line, _ := bufio.NewReader(c).ReadString('\n')
	return c, line
}

// watched connects a container with fronts of these names, and watches its ways until the test ends.
func watched(t *testing.T, host, container nstest.NS, names ...string) *ways {
	t.Helper()
	key, err := hostapi.NewPrivateKey()
	if err != nil {
		t.Fatal(err)
	}
	var fronts []hostapi.FrontPeer
	for i, name := range names {
		fronts = append(fronts, testProxy(t, name, host, i+1, hostapi.Public(key)))
	}
	w := &ways{log: slog.Default()}
	if err := host.Do(func() (err error) {
		w.link, err = tunnel.Open(tunnel.Options{
			Name: "wg0", Namespace: "/run/netns/" + container.Name, Key: key,
			Addresses: []netip.Prefix{netip.MustParsePrefix("10.77.1.10/24")}, Gateway: true, Log: slog.Default(),
		})
		return err
	}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.link.Close)
	if err := w.set(fronts); err != nil {
		t.Fatal(err)
	}
	var watching sync.WaitGroup
	t.Cleanup(watching.Wait) // before the tunnel is closed
	watching.Go(func() { w.watch(t.Context()) })
	return w
}

// TestAnIdleContainerPingsItsOnlyFront: otherwise WireGuard would not notice that the front has lost the session.
func TestAnIdleContainerPingsItsOnlyFront(t *testing.T) {
	const handshakeResponse = 92 // bytes
	w := watched(t, nstest.New(t), nstest.New(t), "A")
	wait.Until(t, "the front answers a ping", func() bool { return w.link.Peers()[w.fronts[0].Key].Received > handshakeResponse })
}

func TestAnotherFrontBecomesTheWayOut(t *testing.T) {
	host, container := nstest.New(t), nstest.New(t)
	watched(t, host, container, "A", "B")
	var c net.Conn
	through := ""
	wait.Until(t, "the app reaches the internet", func() bool { c, through = call(t, container); return through != "" })
	if through != "A\n" {
		t.Fatalf("the way out is %q, not the first front", through)
	}
	host.IP("link set wire1 down") // A goes silent
	begin := time.Now()
	wait.Until(t, "the app reaches the internet through B", func() bool { _, through = call(t, container); return through == "B\n" })
	t.Logf("another way after %v", time.Since(begin))
	_ = c.SetReadDeadline(time.Now().Add(5 * time.Second))
	if _, err := c.Read(make([]byte, 1)); err == nil || err.(net.Error).Timeout() { //nolint:errorlint,forcetypeassert // of the net package
		t.Error("a connection over the old front was not ended:", err)
	}
	host.IP("link set wire1 up")
	if _, through := call(t, container); through != "B\n" {
		t.Error("the way has changed back, which breaks connections again:", through)
	}
}
