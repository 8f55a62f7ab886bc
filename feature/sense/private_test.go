package sense

import (
	"net/netip"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/sense/capture"
	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
)

func TestPrivateTrafficIsShownButNotJudged(t *testing.T) {
	n := newNode()
	n.guests["db"], n.counts["tap1"] = []string{"tap1"}, reading{whole: true}
	var judged count.Direction
	n.judge = func(_ time.Time, _ bool, now map[string]detect.Moment) uint64 {
		judged = now["db"].Second.Out
		return 0
	}
	n.pass(nil)
	n.counts["tap1"] = reading{whole: true, Counts: count.Counts{Out: count.Direction{
		Packets: 1e6 + 2, Bytes: 1e8 + 200, TCPNew: 5001, PrivatePackets: 1e6, PrivateBytes: 1e8, PrivateTCPNew: 5000,
	}}}
	n.pass(nil)
	if judged.Packets != 2 || judged.Bytes != 200 || judged.TCPNew != 1 {
		t.Errorf("the detectors get %+v", judged)
	}
	if _, shown := n.busiest(false); shown != (Rates{Bytes: 1e8 + 200, Packets: 1e6 + 2, Connections: 5001}) {
		t.Errorf("the traffic is shown as %+v", shown)
	}
}

func TestPrivatePacketsAreNoEvidence(t *testing.T) {
	f := apitest.New(t)
	f.Apply(fsm.Network{Prefix: netip.MustParsePrefix("10.0.0.0/8")}.Put())
	keep := (&look{kind: "flood_out", out: true}).filter(f.View())
	for to, want := range map[string]bool{"10.0.0.2": false, "192.0.2.1": true} {
		p := capture.Packet{Headers: capture.Headers{Source: netip.MustParseAddr("10.0.0.1"), Destination: netip.MustParseAddr(to)}}
		if got := keep(&p); got != want {
			t.Errorf("a packet to %s is kept: %v", to, got)
		}
	}
}
