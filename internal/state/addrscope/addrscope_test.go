package addrscope

import (
	"net/netip"
	"testing"

	"github.com/palisade/palisade/fsm"
)

func TestPublic(t *testing.T) {
	scopes := New([]fsm.Network{
		{Prefix: netip.MustParsePrefix("169.254.169.0/24"), Shared: true}, {Prefix: netip.MustParsePrefix("10.1.0.0/16"), Shared: true},
		{Prefix: netip.MustParsePrefix("10.0.0.0/8")}, {Prefix: netip.MustParsePrefix("fc00::/7")},
	})
	for _, c := range []struct {
		from, to string
		out, in  bool
	}{
		{"10.0.0.1", "10.2.0.1", false, false},
		{"fd00::1", "fc00::2", false, false},
		{"10.0.0.1", "10.1.0.1", true, true},
		{"10.0.0.1", "192.0.2.1", true, true},
		{"192.0.2.1", "10.0.0.1", true, true},
		{"192.0.2.1", "255.255.255.255", false, false},
		{"192.0.2.1", "169.254.169.1", false, true},
		// A VM can't hide packets to a public address by forging their source.
		{"fe80::1", "2001:db8::1", true, false},
		{"224.0.0.1", "192.0.2.1", true, true},
	} {
		from, to := netip.MustParseAddr(c.from), netip.MustParseAddr(c.to)
		if out, in := scopes.Public(from, to, fsm.Out), scopes.Public(from, to, fsm.In); out != c.out || in != c.in {
			t.Errorf("%+v: public from a VM: %v, to a VM: %v", c, out, in)
		}
	}
}
