package networks

import (
	"net/netip"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
)

// TestANodeAddsOnlyWhatIsMissing: an admin has said that one of the node's networks is private, because customers use that range too.
func TestANodeAddsOnlyWhatIsMissing(t *testing.T) {
	f, p := apitest.New(t), netip.MustParsePrefix
	own := []netip.Prefix{p("10.90.0.0/16"), p("192.168.0.0/24"), p("203.0.113.0/24")}
	f.Apply(fsm.Network{Prefix: p("192.168.0.0/24")}.Put())
	f.Apply(fsm.Batch{Ops: missing(f.View(), own)})
	for prefix, private := range map[string]bool{
		"10.90.1.1/32": false, "10.91.0.0/24": true, "10.0.0.0/9": true, "192.168.0.10/32": true, "100.64.0.1/32": true, "fd00::1/128": true,
		"203.0.113.1/32": false, "2001:db8::/64": false,
	} {
		if got := f.View().Private(p(prefix)); got != private {
			t.Errorf("%s is private: %t", prefix, got)
		}
	}
	if ops := missing(f.View(), own); len(ops) > 0 {
		t.Errorf("the next start writes %+v", ops)
	}
}
