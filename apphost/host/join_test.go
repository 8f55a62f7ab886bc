package host

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/tunnel"
)

func TestTheOwnerLearnsWhatWasMeasured(t *testing.T) {
	lends := hostapi.Offer{CPU: 2, Memory: 2 << 30, Disk: 10 << 30}
	way := tunnel.Path{Front: netip.MustParseAddr("203.0.113.5"), RoundTrip: 12345 * time.Microsecond, Largest: 1500}
	narrow := way
	narrow.Largest = 1300
	const ready = "Ready. This machine lends 2 cores, 2.0 GiB of memory and 10 GiB of disk.\n"
	for _, c := range []struct {
		joined Joined
		want   string
	}{
		{Joined{Offer: lends}, ready},
		{Joined{Offer: lends, Way: way}, ready + "The entry host at 203.0.113.5 answers after 12.3ms and takes packets of up to 1500 bytes.\n"},
		{Joined{Offer: lends, Way: narrow}, "up to 1300 bytes.\nTunnels send packets of 1340 bytes, so large responses will hang"},
		{Joined{Offer: lends, NoWay: errors.New("UDP is shut")},
			"This machine has joined, but visitors don't reach apps here yet: UDP is shut\n"},
	} {
		if got := c.joined.text(); !strings.Contains(got, c.want) {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}
