package tunnel_test

import (
	"net/netip"
	"testing"
)

func TestABackGoesOnWithANewAddress(t *testing.T) {
	withEngines(t, func(t *testing.T, atFront, atBack engine) {
		e := connect(t, atFront, atBack)
		set(t, e.b, e.peerOfBack())
		ping := func(when string) {
			if answered, err := e.b.Ping(t.Context(), []netip.Addr{netip.MustParseAddr("10.77.0.1")}, patience); len(answered) == 0 {
				t.Fatalf("%s, the front does not answer (%v)", when, err)
			}
		}
		ping("with the first address")
		e.host.IP("addr del 192.0.2.2/24 dev wire")
		e.host.IP("addr add 192.0.2.3/24 dev wire")
		ping("with the second address")
	})
}
