package tunnel_test

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/tunnel"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// holdHandshake lets the back send its first handshake to a socket on its own host, and returns that socket and the handshake. If the
// socket sends it on later, the front sees a back whose clock was set back.
func (e *ends) holdHandshake(t *testing.T) (c *net.UDPConn, handshake []byte) {
	t.Helper()
	e.host.IP("link set lo up")
	at := netip.AddrPortFrom(e.setup.address(2), 7000)
	if err := e.host.Do(func() (err error) { c, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(at)); return err }); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	detour := e.peerOfBack()
	detour.Endpoint = at
	set(t, e.b, detour)
	handshake = make([]byte, 200)
	_ = c.SetReadDeadline(time.Now().Add(wait.Patience))
	n, err := c.Read(handshake)
	if err != nil {
		t.Fatal(err)
	}
	set(t, e.b)
	return c, handshake[:n]
}

func TestAFrontTakesHandshakesFromThePastAfterSilence(t *testing.T) {
	withEngines(t, func(t *testing.T, s setup) {
		e := connect(t, s)
		socket, old := e.holdHandshake(t)
		answered := func() bool {
			if _, err := socket.WriteToUDPAddrPort(old, e.peerOfBack().Endpoint); err != nil {
				t.Fatal(err)
			}
			const response = 2
			answer := make([]byte, 200)
			_ = socket.SetReadDeadline(time.Now().Add(300 * time.Millisecond))
			_, err := socket.Read(answer)
			return err == nil && answer[0] == response
		}
		now := time.Now()
		pass := func(d time.Duration) tunnel.PeerState {
			now = now.Add(d)
			if err := e.f.ResetSilent(t.Context(), now); err != nil {
				t.Fatal(err)
			}
			return e.f.Peers()[hostapi.Public(e.backKey)]
		}
		const resolution = 50 * time.Millisecond // of the times in handshakes
		wait.Until(t, "a new handshake has a later time", func() bool { return time.Since(now) > resolution })
		set(t, e.b, e.peerOfBack())
		ping(t, e.b, netip.MustParseAddr("10.77.0.1"))

		first := pass(0)
		pass(tunnel.MaxSilence / 2)
		wait.Until(t, "an idle back is asked, and answers", func() bool { return pass(0).Received > first.Received })
		if got := pass(tunnel.MaxSilence / 2); !got.Handshake.Equal(first.Handshake) {
			t.Errorf("an idle back has lost its session: it was %+v and is %+v", first, got)
		}

		e.b.Close()
		if answered() {
			t.Fatal("WireGuard takes handshakes from the past, so this test shows nothing")
		}
		before := pass(0)
		after := pass(tunnel.MaxSilence)
		if after.Sent < before.Sent || after.Received != before.Received || after.Endpoint != before.Endpoint {
			t.Errorf("the back's counters or its endpoint are lost: it was %+v and is %+v", before, after)
		}
		wait.Until(t, "the front answers the handshake", answered)
	})
}
