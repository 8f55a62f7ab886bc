package tunnel_test

import (
	"net/netip"
	"testing"
)

func TestABackGoesOnWithANewAddress(t *testing.T) {
	withEngines(t, func(t *testing.T, s setup) {
		e := connect(t, s)
		set(t, e.b, e.peerOfBack())
		ping := func(when string) {
			if answered, err := e.b.Ping(t.Context(), []netip.Addr{netip.MustParseAddr("10.77.0.1")}, patience); len(answered) == 0 {
				t.Fatalf("%s, the front does not answer (%v)", when, err)
			}
		}
		ping("with the first address")
		e.host.IP("addr del " + s.onWire(2))
		e.host.IP("addr add " + s.onWire(3))
		ping("with the second address")
	})
}
