package tunnel_test

import (
	"context"
	"crypto/ecdh"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/tunnel"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

func key(t *testing.T) *ecdh.PrivateKey {
	t.Helper()
	k, err := hostapi.NewPrivateKey()
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// open opens a tunnel whose UDP socket is in the namespace outside.
func open(t *testing.T, outside nstest.NS, o tunnel.Options) *tunnel.Tunnel {
	t.Helper()
	var tun *tunnel.Tunnel
	o.Log = slog.New(slog.NewTextHandler(t.Output(), nil))
	if err := outside.Do(func() (err error) {
		tun, err = tunnel.Open(o)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(tun.Close)
	return tun
}

const patience = 10 * time.Second // for what must happen

func prefix(s string) netip.Prefix { return netip.MustParsePrefix(s) }

// ends are a front and a host on one wire. The container behind the host has only its tunnel, which does not know the front yet.
type ends struct {
	setup                  setup
	front, host, container nstest.NS
	frontKey, backKey      *ecdh.PrivateKey
	atFront                tunnel.Options
	f, b                   *tunnel.Tunnel
}

func connect(t *testing.T, s setup) *ends {
	t.Helper()
	e := &ends{setup: s, front: nstest.New(t), host: nstest.New(t), container: nstest.NewContainer(t), frontKey: key(t), backKey: key(t)}
	e.front.IP("link add wire type veth peer name wire netns " + e.host.Name)
	for i, ns := range []nstest.NS{e.front, e.host} {
		ns.IP("addr add " + s.onWire(i+1))
		ns.IP("link set wire up")
	}
	e.atFront = s.front.options(tunnel.Options{Name: "app1", Key: e.frontKey, Port: 51820,
		Addresses: []netip.Prefix{prefix("10.77.0.1/24"), prefix("fd77::1/64")}})
	e.f = open(t, e.front, e.atFront)
	e.b = open(t, e.host, s.back.options(tunnel.Options{
		Name: "wg0", Namespace: "/run/netns/" + e.container.Name, Key: e.backKey,
		Addresses: []netip.Prefix{prefix("10.77.0.2/24"), prefix("fd77::2/64")}, Gateway: true,
	}))
	set(t, e.f, e.peerOfFront())
	return e
}

func (e *ends) peerOfFront() tunnel.Peer {
	return tunnel.Peer{Key: hostapi.Public(e.backKey), Allowed: []netip.Prefix{prefix("10.77.0.2/32"), prefix("fd77::2/128")}}
}

func (e *ends) peerOfBack() tunnel.Peer {
	return tunnel.Peer{Key: hostapi.Public(e.frontKey), Endpoint: netip.AddrPortFrom(e.setup.address(1), 51820),
		Allowed: []netip.Prefix{prefix("0.0.0.0/0"), prefix("::/0")}}
}

func set(t *testing.T, of *tunnel.Tunnel, peers ...tunnel.Peer) {
	t.Helper()
	if err := of.SetPeers(peers); err != nil {
		t.Fatal(err)
	}
}

func TestAContainerReachesOnlyItsTunnel(t *testing.T) { withEngines(t, reachesOnlyItsTunnel) }

func reachesOnlyItsTunnel(t *testing.T, s setup) {
	e := connect(t, s)
	front, host, container, f, b := e.front, e.host, e.container, e.f, e.b
	set(t, b, e.peerOfBack())
	for _, address := range []string{"10.77.0.2:5000", "[fd77::2]:5000"} {
		var l net.Listener
		if err := container.Do(func() (err error) {
			l, err = net.Listen("tcp", address)
			return err
		}); err != nil {
			t.Fatal(err)
		}
		go func() {
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				_, _ = io.WriteString(c, "from the container")
				_ = c.Close()
			}
		}()
		t.Cleanup(func() { _ = l.Close() })
		if got, err := read(t, front, address, patience); err != nil || got != "from the container" {
			t.Fatalf("the front got %q from %s: %v", got, address, err)
		}
	}
	var onHost net.Listener
	hostPort := netip.AddrPortFrom(s.address(2), 5000).String()
	if err := host.Do(func() (err error) {
		onHost, err = net.Listen("tcp", hostPort)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	defer onHost.Close()
	if _, err := read(t, container, hostPort, time.Second); err == nil {
		t.Error("the container reaches its host")
	}
	// The owner of the host limits what the app sends.
	if err := b.SetRate(1 << 20); err != nil {
		t.Fatal(err)
	}
	begin := time.Now()
	if n := download(t, front, container, 1<<20); n != 1<<20 || time.Since(begin) < 900*time.Millisecond {
		t.Errorf("with 1 MiB/s, %d bytes came in %v", n, time.Since(begin))
	}
	if err := b.SetRate(0); err != nil {
		t.Fatal(err)
	}

	state := f.Peers()[hostapi.Public(e.backKey)]
	if state.Handshake.IsZero() || state.Endpoint.Addr() != s.address(2) || state.Received == 0 {
		t.Errorf("the front does not know its peer's handshake, address or traffic: %+v", state)
	}
	set(t, f)
	if _, err := read(t, front, "10.77.0.2:5000", time.Second); err == nil {
		t.Error("a peer that was removed still answers")
	}
}

// TestATunnelOutlastsChanges changes peers, ends connections of the container, and starts the front again after a crash.
func TestATunnelOutlastsChanges(t *testing.T) { withEngines(t, outlastsChanges) }

func outlastsChanges(t *testing.T, s setup) {
	e := connect(t, s)
	frontAddress, backAddress, nobody := netip.MustParseAddr("10.77.0.1"), netip.MustParseAddr("10.77.0.2"), netip.MustParseAddr("10.77.0.9")
	e.early(t)
	var got []netip.Addr
	var err error
	wait.Until(t, "a ping is answered", func() bool {
		got, err = e.b.Ping(t.Context(), []netip.Addr{nobody, frontAddress}, 300*time.Millisecond)
		return err != nil || len(got) > 0
	})
	if err != nil || !slices.Equal(got, []netip.Addr{frontAddress}) {
		t.Errorf("%v answer, want the front alone: %v", got, err)
	}

	// Other peers come, and what is reached through a peer changes.
	back := hostapi.Public(e.backKey)
	before := e.f.Peers()[back]
	other, less := tunnel.Peer{Key: hostapi.Public(key(t)), Allowed: []netip.Prefix{netip.PrefixFrom(nobody, 32)}}, e.peerOfFront()
	less.Allowed = less.Allowed[:1]
	set(t, e.f, less, other)
	ping(t, e.f, backAddress)
	after := e.f.Peers()
	if s := after[back]; !s.Handshake.Equal(before.Handshake) || s.Sent < before.Sent || s.Received <= before.Received || len(after) != 2 {
		t.Errorf("the back was %+v and is %+v, among %d peers", before, s, len(after))
	}

	kept, ended := e.call(t), e.call(t)
	if err := e.b.Abort(func(netip.Addr) bool { return true }); err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(kept, "x"); err != nil {
		t.Error("a connection to an address that is kept was ended:", err)
	}
	if err := e.b.Abort(func(a netip.Addr) bool { return a != frontAddress }); err != nil {
		t.Fatal(err)
	}
	_ = ended.SetReadDeadline(time.Now().Add(patience))
	if _, err := ended.Read(make([]byte, 1)); !errors.Is(err, unix.ECONNABORTED) {
		t.Error("a connection was not ended:", err)
	}

	// A device of the kernel stays after a crash. The next process removes it, and calls the back where it was.
	if err := e.front.Do(func() error {
		if err := tunnel.RemoveLeft("app"); err != nil {
			return err
		}
		if _, err := net.InterfaceByName("app1"); err == nil {
			t.Error("the device is still there")
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if got := e.f.Peers()[back]; s.front.kernel && got.Received < after[back].Received {
		t.Errorf("without its device, the counters have fallen to %+v, which is billed again when they return", got)
	}
	e.f.Close()
	e.f = open(t, e.front, e.atFront)
	second := e.peerOfFront()
	second.Endpoint = before.Endpoint
	set(t, e.f, second)
	ping(t, e.f, backAddress)
}

// ping waits until an address answers.
func ping(t *testing.T, from *tunnel.Tunnel, to netip.Addr) {
	t.Helper()
	if got, err := from.Ping(t.Context(), []netip.Addr{to}, patience); err != nil || len(got) != 1 {
		t.Fatalf("%s does not answer: %v", to, err)
	}
}

// early sends a packet from the front before the container calls for the first time. It must arrive: visitors may come as early.
func (e *ends) early(t *testing.T) {
	t.Helper()
	var to net.PacketConn
	if err := e.container.Do(func() (err error) {
		to, err = net.ListenPacket("udp", "10.77.0.2:7000")
		return err
	}); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = to.Close() }()
	if err := e.front.Do(func() error {
		c, err := net.Dial("udp", "10.77.0.2:7000")
		if err != nil {
			return err
		}
		defer c.Close()
		_, err = io.WriteString(c, "early")
		return err
	}); err != nil {
		t.Fatal(err)
	}
	set(t, e.b, e.peerOfBack())
	_ = to.SetReadDeadline(time.Now().Add(patience))
	if _, _, err := to.ReadFrom(make([]byte, 10)); err != nil {
		t.Error("a packet that the front sent before the container called has not arrived:", err)
	}
}

// call connects the container with a server of the front that says nothing.
func (e *ends) call(t *testing.T) net.Conn {
	t.Helper()
	var l net.Listener
	if err := e.front.Do(func() (err error) {
		l, err = net.Listen("tcp", "10.77.0.1:0")
		return err
	}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	var c net.Conn
	if err := e.container.Do(func() (err error) {
		c, err = net.Dial("tcp", l.Addr().String())
		return err
	}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// download returns how many of the bytes arrive that the container sends.
func download(t *testing.T, to, container nstest.NS, size int) int {
	t.Helper()
	if err := container.Do(func() error {
		l, err := net.Listen("tcp", "10.77.0.2:6000")
		if err != nil {
			return err
		}
		go func() {
			defer l.Close()
			if c, err := l.Accept(); err == nil {
				_, _ = c.Write(make([]byte, size))
				_ = c.Close()
			}
		}()
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	got := 0
	if err := to.Do(func() error {
		c, err := net.Dial("tcp", "10.77.0.2:6000")
		if err != nil {
			return err
		}
		defer c.Close()
		b, err := io.ReadAll(c)
		got = len(b)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return got
}

func read(t *testing.T, from nstest.NS, address string, wait time.Duration) (string, error) {
	t.Helper()
	var got []byte
	err := from.Do(func() error {
		ctx, cancel := context.WithTimeout(t.Context(), wait)
		defer cancel()
		c, err := (&net.Dialer{FallbackDelay: -1}).DialContext(ctx, "tcp", address)
		if err != nil {
			return err
		}
		defer c.Close()
		got, err = io.ReadAll(c)
		return err
	})
	return string(got), err
}
